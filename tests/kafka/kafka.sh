#!/bin/bash
# Runs Apache Kafka from the jars that tests/install.sh downloads.
#   kafka.sh CLASS ARGS...              run a Kafka tool by its simple name (TopicCommand, DumpLogSegments, ...)
#   kafka.sh server PORT DIR [tiered]   format and run a one-node Kafka in the foreground on PORT and $CONTROLLER_PORT
# STRANDLINE_KAFKA_LIB names another folder of jars. Heap of a tool: KAFKA_TOOL_HEAP (256m), of the server: KAFKA_HEAP (512m).
# KAFKA_JVM: overrides the server's JVM options. The defaults suit tests (a quick start, little memory) and not measurements.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
tools=${STRANDLINE_TOOLS:-$here/../../.tools}
lib=${STRANDLINE_KAFKA_LIB:-$tools/kafka/lib}
if [ "${1:-}" = server ] && [ "${4:-}" = tiered ]; then lib=$tools/kafka/lib-tiered; fi
# The class archive is optional and only speeds up startup.
archive=-XX:SharedArchiveFile=$lib.jsa
server=(-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Xlog:disable "$archive")
if [ -n "${KAFKA_JVM:-}" ]; then read -ra server <<<"$KAFKA_JVM"; fi
paths=("-Dlog4j2.configurationFile=$here/log4j2.properties" -cp "$lib/*")
common=("@$here/client.options" "$archive" -cp "$lib/*")

# Classes move between packages from one Kafka to the next, so a tool is looked up by its simple name.
class_of() {
  local index=$lib/.classes jar
  if [ ! -s "$index" ] || [ "$lib" -nt "$index" ]; then
    for jar in "$lib"/kafka*.jar; do python3 -m zipfile -l "$jar"; done |
      sed -n 's/^\([^ ]*\)\.class .*/\1/p' | grep -v '\$' | tr / . | grep -E '^(kafka|org\.apache\.kafka\.(tools|server))\.' |
      sort -u >"$index.$$" && touch -r "$lib" "$index.$$" && mv "$index.$$" "$index" && touch "$index"
  fi
  grep -E "(^|\.)$1\$" "$index" | head -1
}

if [ "${1:-}" != server ]; then
  class=$(class_of "$1") || { echo "no class $1 in $lib" >&2; exit 1; }
  shift
  exec java "-Xmx${KAFKA_TOOL_HEAP:-256m}" "${common[@]}" "$class" "$@"
fi

port=$2 dir=$3
mkdir -p "$dir/logs" "$dir/remote"
{
  cat "$here/server.properties"
  if [ "${4:-}" = tiered ]; then cat "$here/tiered.properties"; fi
  if [ -n "${KAFKA_EXTRA:-}" ]; then printf '%s\n' "$KAFKA_EXTRA"; fi
} | sed "s#@DIR@#$dir#g; s#@PORT@#$port#g; s#@CONTROLLER@#$CONTROLLER_PORT#g" >"$dir/server.properties"
if [ ! -e "$dir/logs/meta.properties" ]; then
  # This saves a JVM for `random-uuid`. An id is 16 bytes in base64, and must not start with a dash.
  id=${KAFKA_CLUSTER_ID:-$({ printf k; head -c 15 /dev/urandom; } | basenc --base64url | tr -d =)}
  java "${common[@]}" "$(class_of StorageTool)" format -t "$id" -c "$dir/server.properties" >/dev/null
fi
exec java "-Xmx${KAFKA_HEAP:-512m}" "${server[@]}" "${paths[@]}" kafka.Kafka "$dir/server.properties"
