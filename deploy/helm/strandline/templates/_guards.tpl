{{/* Checks that the schema cannot express, and checks against the installed release. */}}

{{/* The installed StatefulSet as JSON. It is empty at the installation, and without access to the cluster. */}}
{{- define "strandline.installed" -}}
{{ lookup "apps/v1" "StatefulSet" .Release.Namespace (include "strandline.name" .) | toJson }}
{{- end -}}

{{/* The number of brokers before this upgrade. The annotation keeps it while the cluster is stopped. */}}
{{- define "strandline.previousReplicas" -}}
{{- $installed := include "strandline.installed" . | fromJson -}}
{{ max .Values.previous.replicas (dig "spec" "replicas" 0 $installed) (dig "metadata" "annotations" "strandline/replicas" 0 $installed) }}
{{- end -}}

{{/* Converts a Kubernetes quantity to bytes. */}}
{{- define "strandline.bytes" -}}
{{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 -}}
{{ mul (regexFind "^[0-9]+" .) (get $units (regexFind "[A-Za-z]*$" .)) }}
{{- end -}}

{{- define "strandline.guards" -}}
{{- $values := .Values }}
{{- if lt (int $values.replicas) (int $values.voters) }}
  {{- fail (printf "replicas is %v, but each of the %v voters needs a broker" $values.replicas $values.voters) }}
{{- end }}
{{- if and $values.sasl.mechanisms (not $values.tls.enabled) }}
  {{- fail "sasl.mechanisms needs tls.enabled, because otherwise any client could use the listener of the nodes" }}
{{- end }}
{{- with $values.external }}
  {{- if and .enabled (eq .type "LoadBalancer") (not (contains "{id}" .host)) }}
    {{- fail "external.host must contain {id}, because each broker has its own load balancer" }}
  {{- end }}
{{- end }}

{{- with include "strandline.installed" . | fromJson }}
  {{- $voters := dig "metadata" "annotations" "strandline/voters" "" . }}
  {{- if ne $voters (toString $values.voters) }}
    {{- fail (printf "voters cannot change: the cluster has %s" $voters) }}
  {{- end }}
  {{- if and .spec.replicas (ne (dig "metadata" "annotations" "strandline/tls" "" .) (toString $values.tls.enabled)) }}
    {{- fail "tls.enabled cannot change in a rolling restart: scale the StatefulSet to 0 first" }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* Fails if a claim would shrink. A request that the storage could not meet may be lowered to the actual size. */}}
{{- define "strandline.guardClaim" -}}
{{- $root := first . }}{{ $size := $root.Values.persistence.size }}
{{- with lookup "v1" "PersistentVolumeClaim" $root.Release.Namespace (last .) }}
  {{- $requested := .spec.resources.requests.storage }}
  {{- $actual := dig "status" "capacity" "storage" $requested . }}
  {{- if lt (include "strandline.bytes" $size | int64) (min (include "strandline.bytes" $requested) (include "strandline.bytes" $actual)) }}
    {{- fail (printf "volumes can only grow: persistence.size is %s, but %s has %s" $size .metadata.name $actual) }}
  {{- end }}
{{- end }}
{{- end -}}
