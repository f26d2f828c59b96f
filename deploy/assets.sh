#!/bin/bash
# Collects the downloads of a release in DIRECTORY/assets, after release.sh has run for each architecture. Needs Helm.
#   assets.sh DIRECTORY IMAGE
# IMAGE becomes the chart's default for image.repository.
set -euo pipefail
if [ $# != 2 ]; then
  sed -n '3s/^# */usage: /p' "$0" >&2
  exit 2
fi
dist=$1 image=$2
deploy=$(cd "$(dirname "$0")" && pwd)
version=$(sed -n 's/^version = "\(.*\)"/\1/p' "$deploy/../Cargo.toml")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/assets"

for binary in "$dist"/*/strandline; do
  files=$(realpath -e "$(dirname "$binary")")
  cp "$files"/*.deb "$work/assets"
  tar --create --gzip --owner 0 --group 0 --file "$work/assets/strandline-$version-linux-${files##*/}.tar.gz" \
    --directory "$files" strandline licences.txt --directory "$deploy/.." LICENSE
done

cp -r "$deploy/helm/strandline" "$work"
sed -i "s|^  repository: \"\"|  repository: \"$image\"|" "$work/strandline/values.yaml"
helm package "$work/strandline" --destination "$work/assets" >/dev/null

(cd "$work/assets" && sha256sum strandline* >SHA256SUMS)
rm -rf "$dist/assets"
mv "$work/assets" "$dist"
