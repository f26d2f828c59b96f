#!/bin/bash
# Collects the files of the container image in DIRECTORY/image. release.sh calls this script.
#   stage.sh DIRECTORY TOOL_PREFIX
set -euo pipefail
files=$1 tools=$2
image=$files/image
rm -rf "$image"
install -D "$files/strandline" "$image/usr/bin/strandline"

# Take the libraries from the compiler, which also has those of another architecture.
headers=$("$tools-readelf" --program-headers --dynamic "$files/strandline")
loader=$(sed -n 's/.*program interpreter: \(.*\)\]/\1/p' <<<"$headers")
install -D "$("$tools-gcc" -print-file-name="${loader##*/}")" "$image$loader"
sed -n 's/.*(NEEDED).*\[\(lib.*\)\]/\1/p' <<<"$headers" | while read -r library; do
  install -D "$("$tools-gcc" -print-file-name="$library")" "$image/lib/$tools/$library"
done

# The bundle in /etc/ssl is not copied, because it may contain this machine's private authorities.
mkdir -p "$image/etc/ssl/certs"
awk 1 /usr/share/ca-certificates/mozilla/*.crt >"$image/etc/ssl/certs/ca-certificates.crt"
echo 'hosts: files dns' >"$image/etc/nsswitch.conf"
echo 'strandline:x:10001:10001::/var/lib/strandline:/sbin/nologin' >"$image/etc/passwd"
echo 'strandline:x:10001:' >"$image/etc/group"

install -D -m 644 "$(dirname "$0")/../../LICENSE" "$image/usr/share/doc/strandline/copyright"
install -m 644 "$files/licences.txt" "$image/usr/share/doc/strandline"
for package in libc6 libgcc-s1 ca-certificates; do
  install -D -m 644 "/usr/share/doc/$package/copyright" "$image/usr/share/doc/$package/copyright"
done
install -D -m 644 "$(dirname "$0")/server.properties" "$image/etc/strandline/server.properties"
mkdir -p "$files/image-data/strandline"
