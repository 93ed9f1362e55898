#!/usr/bin/env bash
# Builds Apache's C client with TLS, which Debian's and Ubuntu's binary package leaves out, from their source
# package. It writes libzookeeper_mt.a and include/zookeeper into the current folder.
# LIBS is the folder of ZooKeeper's jars, which hold the generator for the protocol's records.
set -euo pipefail
out=$PWD
mkdir -p build/lists/partial build/cache include/zookeeper
cd build

# apt gets its own list of sources, so the machine's stays as it is.
apt-cache madison libzookeeper-mt-dev | awk '$NF == "Packages" {sub("/", " ", $6); print "deb-src", $5, $6}' >sources.list
apt=(apt-get -qq -o "Dir::Etc::SourceList=$PWD/sources.list" -o Dir::Etc::SourceParts=-
  -o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD/cache")
"${apt[@]}" update
"${apt[@]}" source --download-only zookeeper
tar -xf zookeeper_*.orig.tar.*z --strip-components=1

cd zookeeper-client/zookeeper-client-c
java -cp "${LIBS:?}/*" org.apache.jute.compiler.generated.Rcc -l c ../../zookeeper-jute/src/main/resources/zookeeper.jute
{
  printf '#define HAVE_%s 1\n' OPENSSL_H GETLOGIN GETPWUID_R GETUID POLL \
    {ARPA_INET,NETDB,NETINET_IN,SYS_SOCKET,SYS_TIME,SYS_UTSNAME,UNISTD}_H
  echo '#define PACKAGE_STRING "zookeeper C client"'
  echo '#define FIPS_mode() 0' # OpenSSL 3 lacks it, and the client only logs it.
} >config.h
gcc -std=gnu23 -c -D_GNU_SOURCE -DTHREADED -DHAVE_OPENSSL_H -I. -Iinclude zookeeper.jute.c \
  src/{zookeeper,recordio,zk_log,zk_hashtable,addrvec,mt_adaptor}.c src/hashtable/*.c
ar rcs "$out/libzookeeper_mt.a" ./*.o
cp include/*.h zookeeper.jute.h "$out/include/zookeeper"
rm -rf "$out/build"
