#!/bin/sh
# check-tag.sh TAG: fails unless the tag vX.Y.Z names the version of the source, of the chart and of the chart's image.
set -eu
cd "$(dirname "$0")/.."
tag=$1

check() { # FILE LABEL: the version follows the label, which begins a line
  version=$(sed -n "s/^$2 \"\{0,1\}\([^\" ]*\).*/\1/p" "$1")
  if [ "$tag" != "v$version" ]; then
    echo "check-tag.sh: the tag is $tag, but $1 has $2 $version" >&2
    exit 1
  fi
}

check internal/version/version.go 'const Number ='
check packaging/helm/kalda/Chart.yaml version:
check packaging/helm/kalda/Chart.yaml appVersion:
