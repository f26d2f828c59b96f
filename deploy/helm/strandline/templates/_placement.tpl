{{/* Where the brokers' pods may run. */}}

{{/*
The value of whenUnsatisfiable. An existing cluster keeps its own, because its volumes tie the pods to their zones.
DoNotSchedule excludes nodes without a zone, so a new cluster gets it only if the chart can see that zones exist.
A Kubernetes cluster without any node creates its nodes in a cloud.
*/}}
{{- define "strandline.spread" -}}
{{- $zones := .Values.zones }}{{ $spread := "ScheduleAnyway" }}
{{- $installed := include "strandline.installed" . | fromJson }}{{ $claim := include "strandline.firstClaim" . | fromJson }}
{{- if $zones.whenUnsatisfiable }}
  {{- $spread = $zones.whenUnsatisfiable }}
{{- else if or $installed $claim }}
  {{- $spread = dig "metadata" "annotations" "strandline/spread" $spread ($installed | default $claim) }}
{{- else if $zones.rackFromNode }}
  {{- /* Without rackFromNode, the user may lack the right to list nodes. */}}
  {{- with lookup "v1" "Node" "" "" }}
    {{- $hasZones := empty .items }}{{ $lacksZone := false }}
    {{- range .items }}
      {{- $zone := dig "metadata" "labels" $zones.topologyKey "" . }}
      {{- $hasZones = or $hasZones $zone }}
      {{- $lacksZone = or $lacksZone (not (or $zone (dig "spec" "taints" list .))) }}
    {{- end }}
    {{- if and $hasZones (not $lacksZone) }}{{ $spread = "DoNotSchedule" }}{{ end }}
  {{- end }}
{{- end }}
{{- $spread }}
{{- end -}}

{{- define "strandline.placement" -}}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: {{ .Values.zones.topologyKey }}
    whenUnsatisfiable: {{ include "strandline.spread" . }}
    # A zone does not count if the pods may use none of its nodes.
    nodeTaintsPolicy: Honor
    labelSelector:
      matchLabels: {{- include "strandline.selector" . | nindent 8 }}
affinity:
  podAntiAffinity:
    # With more brokers than zones, an even spread can still put two voters into one zone.
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: {{ .Values.zones.topologyKey }}
          labelSelector:
            matchLabels: {{- include "strandline.selector" . | nindent 14 }}
            matchExpressions:
              - {key: apps.kubernetes.io/pod-index, operator: In, values: {{ until (int .Values.voters) | toStrings | toJson }}}
    {{- if .Values.oneBrokerPerNode }}
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels: {{- include "strandline.selector" . | nindent 12 }}
    {{- end }}
{{- end -}}
