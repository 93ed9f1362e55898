# The deb and the rpm. packaging/pack.sh sets the variables. FOLDER is the content of the archive.
name: kalda
version: ${VERSION}
release: "1"
arch: ${ARCH}
platform: linux
section: net
priority: optional
maintainer: The Kalda Authors
homepage: https://github.com/kalda/kalda
license: Apache-2.0
description: |-
  Replacement for Apache Kafka and Apache ZooKeeper
  Kalda is one static binary with their protocols, data files, commands and
  configuration. This package starts no server by itself.

# /var/lib/kalda is not listed, so that no package manager ever removes or changes it.
# Each file from the checkout has a mode, because its own depends on the umask.
contents:
  # Apache's script names stay off the PATH, where Apache's or Confluent's packages may have them.
  - { src: "${FOLDER}", dst: /opt/kalda, type: tree, expand: true }
  - { src: /opt/kalda/bin/kalda, dst: /usr/bin/kalda, type: symlink, file_info: { mode: 0777 } }
  - { src: packaging/systemd/*.service, dst: /usr/lib/systemd/system/, file_info: { mode: 0644 } }
  - { src: NOTICE, dst: /usr/share/doc/kalda/copyright, packager: deb, file_info: { mode: 0644 } }
  - src: packaging/nfpm/etc/*
    dst: /etc/kalda/
    type: config|noreplace
    file_info: { mode: 0640, group: kalda } # They may come to hold passwords.
  - src: packaging/nfpm/needrestart.conf
    dst: /etc/needrestart/conf.d/kalda.conf
    type: config|noreplace
    packager: deb
    file_info: { mode: 0644 }

scripts:
  preinstall: packaging/nfpm/preinstall.sh
  postinstall: packaging/nfpm/postinstall.sh
  preremove: packaging/nfpm/preremove.sh
  postremove: packaging/nfpm/postremove.sh

deb:
  predepends: [passwd]
rpm:
  buildhost: localhost # The default is the name of the machine.
overrides:
  rpm:
    depends: [/usr/sbin/useradd, /usr/sbin/groupadd]
