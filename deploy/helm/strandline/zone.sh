#!/bin/sh
# Writes the label $LABEL of the pod's node to $OUTPUT, as the property `zone`. The zone is empty if the node lacks the label.
set -eu
host=$KUBERNETES_SERVICE_HOST
case $host in *:*) host="[$host]" ;; esac
node=$(curl --fail --silent --show-error --max-time 20 --retry 5 --cacert "$ACCOUNT/ca.crt" \
  --header "Authorization: Bearer $(cat "$ACCOUNT/token")" \
  "https://$host:$KUBERNETES_SERVICE_PORT/api/v1/nodes/$NODE_NAME?pretty=true")
zone=$(printf '%s\n' "$node" | sed -n "/^    \"labels\": {/,/^    }/s|^ *\"$LABEL\": \"\(.*\)\".*|\1|p")
echo "zone=$zone" | tee "$OUTPUT"
