#!/bin/sh
# release.sh [OS/ARCH]...: builds an archive for each platform, by default all six, and SHA256SUMS, in
# dist/release-VERSION. VERSION is the one in internal/version. Needs bin/kalda, GNU tar and zip.
set -eu
cd "$(dirname "$0")/.."
version=$(bin/kalda version --short)
if [ "${VERSION:-$version}" != "$version" ]; then
  echo "release.sh: VERSION is $VERSION, but the source is version $version; change it in internal/version" >&2
  exit 1
fi
out=$PWD/dist/release-$version
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$out"
[ $# -gt 0 ] || set -- linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64

# copy_licenses FOLDER: the notices of Go and of the modules that are linked into the binary.
copy_licenses() {
  {
    echo "go $(go env GOROOT)"
    go list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Dir}}{{end}}{{end}}' ./cmd/kalda
  } | sort -u | while read -r module dir; do
    mkdir -p "$1/$module"
    find "$dir" -maxdepth 1 -type f \( -name 'LICEN*' -o -name 'NOTICE*' -o -name 'COPYING*' \) \
      -exec install -m 644 {} "$1/$module" \;
  done
}

# convert_to_windows FOLDER: replaces the shell scripts by batch files, where Apache's downloads have them.
convert_to_windows() {
  rm -r "$1"/bin/*.sh "$1/bin/kalda"
  mkdir "$1/bin/windows"
  for tool in $(bin/kalda help --names); do
    case $tool in
      *-server-stop) ;;
      zkServer) printf '@"%%~dp0kalda.exe" zkServer start-foreground %%*\r\n' >"$1/bin/$tool.cmd" ;;
      zk*) printf '@"%%~dp0kalda.exe" %s %%*\r\n' "$tool" >"$1/bin/$tool.cmd" ;;
      *) printf '@"%%~dp0..\\kalda.exe" %s %%*\r\n' "$tool" >"$1/bin/windows/$tool.bat" ;;
    esac
  done
}

for platform; do
  export CGO_ENABLED=0 GOOS="${platform%/*}" GOARCH="${platform#*/}"
  name=kalda-$version-$GOOS-$GOARCH
  folder=$(packaging/dist.sh bin/kalda "$work/$name")
  go build -trimpath -ldflags '-s -w' -o "$folder/bin/" ./cmd/kalda
  copy_licenses "$folder/licenses"
  [ "$GOOS" != linux ] || cp -R packaging/systemd "$folder/"
  if [ "$GOOS" = windows ]; then
    convert_to_windows "$folder"
    (cd "$work" && zip -qr - "$name") >"$out/$name.zip"
  else
    tar -C "$work" --owner=0 --group=0 --numeric-owner -czf "$out/$name.tar.gz" "$name"
  fi
done
cd "$out"
find kalda-* -prune -type f -exec sha256sum {} + >SHA256SUMS
cat SHA256SUMS
