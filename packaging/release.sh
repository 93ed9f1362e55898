#!/bin/sh
# release.sh [OS/ARCH]...: builds the files of a release and SHA256SUMS in dist/release-VERSION, by default for all six
# platforms. VERSION is the one in internal/version. Needs bin/kalda, GNU tar and zip.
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
rm -rf "$out" # The checksums must not vouch for an earlier build.
[ $# -gt 0 ] || set -- linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64

for platform; do
  CGO_ENABLED=0 GOOS=${platform%/*} GOARCH=${platform#*/} GOAMD64=v1 GOARM64=v8.0 \
    go build -trimpath -ldflags '-s -w' -o "$work/kalda" ./cmd/kalda
  packaging/pack.sh bin/kalda "$work/kalda" "$platform" "$out"
done
cd "$out"
printf '%s\n' kalda* | LC_ALL=C sort | xargs sha256sum >SHA256SUMS
cat SHA256SUMS
