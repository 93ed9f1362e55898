#!/bin/sh
# pack.sh NATIVE BINARY OS/ARCH FOLDER [FORMAT]...: packs a binary for its platform into the folder. The formats are
# tar.gz, zip, deb, rpm and sbom; the default is those of a release. NATIVE is a build of the same source that runs on
# this machine. It names the tools, and the version unless VERSION is set.
#
# The result does not depend on the time, the user, the umask or the folder.
set -eu
native=$(realpath "$1")
binary=$(realpath "$2")
os=${3%/*}
arch=${3#*/}
mkdir -p "$4"
out=$(realpath "$4")
shift 4
if [ $# -eq 0 ]; then
  case $os in
    linux) set -- tar.gz deb rpm sbom ;;
    windows) set -- zip sbom ;;
    *) set -- tar.gz sbom ;;
  esac
fi
cd "$(dirname "$0")/.."

# Every file gets the time of the commit. Without Git, it gets the earliest time that a zip file can hold.
: "${SOURCE_DATE_EPOCH:=$(git --git-dir=.git log -1 --no-show-signature --format=%ct 2>/dev/null || echo 315532800)}"
: "${VERSION:=$("$native" version --short)}"
export SOURCE_DATE_EPOCH VERSION CGO_ENABLED=0 LC_ALL=C TZ=UTC
umask 022
name=kalda-$VERSION-$os-$arch
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# copy_licenses FOLDER: the notices of Go and of the modules that are linked into the binary.
copy_licenses() {
  {
    echo "go $(go env GOROOT)"
    GOOS=$os GOARCH=$arch go list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Dir}}{{end}}{{end}}' ./cmd/kalda
  } | sort -u | while read -r module dir; do
    mkdir -p "$1/$module"
    find "$dir" -maxdepth 1 -type f \( -name 'LICEN*' -o -name 'NOTICE*' -o -name 'COPYING*' \) \
      -exec install -m 644 {} "$1/$module" \;
  done
}

# convert_to_windows FOLDER: replaces the shell scripts by batch files, where Apache's downloads have them.
convert_to_windows() {
  rm "$1"/bin/*.sh
  mv "$1/bin/kalda" "$1/bin/kalda.exe"
  mkdir "$1/bin/windows"
  for tool in $("$native" help --names); do
    case $tool in
      *-server-stop) ;;
      zkServer) printf '@"%%~dp0kalda.exe" zkServer start-foreground %%*\r\n' >"$1/bin/$tool.cmd" ;;
      zk*) printf '@"%%~dp0kalda.exe" %s %%*\r\n' "$tool" >"$1/bin/$tool.cmd" ;;
      *) printf '@"%%~dp0..\\kalda.exe" %s %%*\r\n' "$tool" >"$1/bin/windows/$tool.bat" ;;
    esac
  done
}

folder=$(packaging/dist.sh "$native" "$work/$name")
install "$binary" "$folder/bin/kalda"
copy_licenses "$folder/licenses"
case $os in
  linux) cp -R packaging/systemd "$folder/" ;;
  windows) convert_to_windows "$folder" ;;
esac
chmod -R u=rwX,go=rX,a-s "$folder"
find "$folder" -exec touch -d "@$SOURCE_DATE_EPOCH" {} +

for format; do
  case $format in
    tar.gz)
      tar -C "$work" --format=gnu --sort=name --owner=0 --group=0 --numeric-owner --use-compress-program='gzip -n' \
        -cf "$out/$name.tar.gz" "$name"
      ;;
    zip)
      (cd "$work" && find "$name" | sort | zip -qX -@ "$name.zip")
      mv "$work/$name.zip" "$out/"
      ;;
    deb | rpm)
      ARCH=$arch FOLDER=$folder go run -modfile=tools/nfpm/go.mod github.com/goreleaser/nfpm/v2/cmd/nfpm package \
        --config packaging/nfpm/nfpm.yaml --packager "$format" --target "$out"
      ;;
    sbom) go run ./packaging/sbom "$binary" "$VERSION" >"$out/$name.cdx.json" ;;
    *)
      echo "pack.sh: unknown format $format" >&2
      exit 1
      ;;
  esac
done
