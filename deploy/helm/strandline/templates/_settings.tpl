{{/* The settings files. */}}

{{- define "strandline.stores" -}}
ssl.keystore.type=PEM
ssl.keystore.location=/tls/{{ .Values.tls.keyStoreKey }}
ssl.truststore.type=PEM
ssl.truststore.location=/tls/{{ .Values.tls.trustStoreKey }}
{{- end -}}

{{/* The chart's settings for one broker. The argument is a list of the root context and the node.id. */}}
{{- define "strandline.ownSettings" -}}
{{- $root := first . }}{{ $id := last . }}{{ $values := $root.Values }}
{{- $name := include "strandline.name" $root }}{{ $domain := include "strandline.domain" $root }}
{{- $host := printf "%s-%d.%s" $name $id $domain }}

{{- $voters := list }}
{{- range until (int $values.voters) }}
  {{- $voters = append $voters (printf "%d@%s-%d.%s:9093" . $name . $domain) }}
{{- end }}

{{- $any := ternary "[::]" "0.0.0.0" $values.ipv6 }}
{{- $listeners := list (printf "CLIENT://%s:9092" $any) (printf "INTERNAL://%s:9094" $any) }}
{{- $advertised := list (printf "CLIENT://%s:9092" $host) (printf "INTERNAL://%s:9094" $host) }}
{{- if lt $id (int $values.voters) }}
  {{- $listeners = append $listeners (printf "CONTROLLER://%s:9093" $any) }}
{{- end }}
{{- with $values.external }}{{ if .enabled }}
  {{- $port := ternary (add .firstNodePort $id) (int64 .port) (eq .type "NodePort") }}
  {{- $externalHost := .host | replace "{id}" (toString $id) | replace "{nodeIP}" (ternary "[${env:NODE_IP}]" "${env:NODE_IP}" $values.ipv6) }}
  {{- $listeners = append $listeners (printf "EXTERNAL://%s:9095" $any) }}
  {{- $advertised = append $advertised (printf "EXTERNAL://%s:%d" $externalHost $port) }}
{{- end }}{{ end }}

{{- $nodes := ternary "SSL" "PLAINTEXT" $values.tls.enabled }}
{{- $clients := include "strandline.clientProtocol" $root -}}
node.id={{ $id }}
listeners={{ join "," $listeners }}
advertised.listeners={{ join "," $advertised }}
listener.security.protocol.map=CLIENT:{{ $clients }},EXTERNAL:{{ $clients }},INTERNAL:{{ $nodes }},CONTROLLER:{{ $nodes }}
inter.broker.listener.name=INTERNAL
controller.listener.names=CONTROLLER
controller.quorum.voters={{ join "," $voters }}
strandline.stop.max.wait.ms={{ mul $values.stop.waitSeconds 1000 }}
{{- if $values.persistence.instanceDisks }}
strandline.instance.disks.enable=true
{{- end }}
{{- if $values.zones.rackFromNode }}
broker.rack=${file:/zone/zone.properties:zone}
{{- end }}
{{- if ($values.acls).enabled }}
{{- /* The chart cannot read the certificate's subject, so the listeners of the nodes give it a name. */}}
listener.name.internal.ssl.principal.mapping.rules=RULE:^.*$/strandline-node/
listener.name.controller.ssl.principal.mapping.rules=RULE:^.*$/strandline-node/
{{- end }}
{{ include "strandline.sharedSettings" (list $root (ternary (list "client" "external") (list "client") $values.external.enabled)) }}
{{- end -}}

{{/* All settings of one broker. It has the same argument. */}}
{{- define "strandline.settings" -}}
{{- $values := (first .).Values }}{{ $config := deepCopy ($values.config | default dict) }}
{{- if ($values.acls).enabled }}
  {{- $_ := set $config "super.users" (list "User:strandline-node" (get $config "super.users") | compact | join ";") }}
{{- end }}
{{- include "strandline.withConfig" (list (include "strandline.ownSettings" .) $config) }}
{{- end -}}

{{/* The `config` of the replay brokers as JSON. Each is a cluster of its own, so it has no cluster id and no roles. */}}
{{- define "strandline.replayConfig" -}}
{{ mergeOverwrite (omit .Values.config "strandline.cluster.id" "process.roles") (.Values.replay.config | default dict) | toJson }}
{{- end -}}

{{- define "strandline.replaySettings" -}}
{{- $host := printf "${env:POD_NAME}.%s.%s.svc.%s" (include "strandline.replayName" .) .Release.Namespace .Values.clusterDomain }}
{{- $own := list
  (printf "listeners=CLIENT://%s:9092" (ternary "[::]" "0.0.0.0" .Values.ipv6))
  (printf "advertised.listeners=CLIENT://%s:9092" $host)
  (printf "listener.security.protocol.map=CLIENT:%s" (include "strandline.clientProtocol" .))
  (include "strandline.sharedSettings" (list . (list "client"))) }}
{{- include "strandline.withConfig" (list (join "\n" $own) (include "strandline.replayConfig" . | fromJson)) }}
{{- end -}}

{{/* It is empty unless each client needs a login or a certificate. */}}
{{- define "strandline.hasLogins" -}}
{{ if or .Values.sasl.mechanisms (and .Values.tls.enabled (eq .Values.tls.clientAuth "required")) }}true{{ end }}
{{- end -}}

{{- define "strandline.clientProtocol" -}}
{{ ternary (ternary "SSL" "PLAINTEXT" .Values.tls.enabled) "SASL_SSL" (empty .Values.sasl.mechanisms) }}
{{- end -}}

{{/* What brokers and replay brokers share. The argument is a list of the root context and the clients' listeners. */}}
{{- define "strandline.sharedSettings" -}}
{{- $root := first . }}{{ $values := $root.Values -}}
strandline.data.dir=/var/lib/strandline
strandline.http.listener={{ ternary "[::]" "0.0.0.0" $values.ipv6 }}:9644
strandline.store.url={{ $values.store.url }}
config.providers=dir,env
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
{{- if $values.tls.enabled }}
{{ include "strandline.stores" $root }}
{{- range last . }}
listener.name.{{ . }}.ssl.client.auth={{ $values.tls.clientAuth }}
{{- if $values.tls.clientTrustSecret }}
listener.name.{{ . }}.ssl.truststore.location=/client-trust/ca.crt
{{- end }}
{{- end }}
ssl.client.auth=required
{{- end }}
{{- with $values.sasl.mechanisms }}
sasl.enabled.mechanisms={{ join "," . }}
{{- end }}
{{- if ($values.acls).enabled }}
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
{{- end }}
{{- end -}}

{{/* Appends the user's settings. The argument is a list of the chart's settings as text, and the user's as a map. */}}
{{- define "strandline.withConfig" -}}
{{- $own := first . }}
{{- $own }}
{{- range $key, $value := last . }}
  {{- $offVolume := has $key (list "log.dir" "log.dirs" "metadata.log.dir") }}
  {{- if or (contains (printf "\n%s=" $key) (print "\n" $own)) $offVolume (eq $key "strandline.cluster.secret") }}
    {{- fail (printf "config must not contain %s, because the chart manages this setting" $key) }}
  {{- end }}
  {{- /* Helm reads numbers as floats, and would print a large one with an exponent. toJson prints all digits. */}}
{{ $key }}={{ ternary (toString $value) (toJson $value) (kindIs "string" $value) | replace "\\" "\\\\" }}
{{- end }}
{{- end -}}
