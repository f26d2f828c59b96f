{{- $name := include "strandline.name" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "strandline.labels" . | nindent 4 }}
  annotations: {{- include "strandline.members" . | nindent 4 }}
data:
  {{- range until (int .Values.replicas) }}
  {{ $name }}-{{ . }}.properties: | {{- include "strandline.settings" (list $ .) | nindent 4 }}
  {{- end }}
  {{- if (.Values.replay).replicas }}
  replay.properties: | {{- include "strandline.replaySettings" . | nindent 4 }}
  {{- with .Values.replay.rules }}
  replay.rules: {{ toJson . }}
  {{- end }}
  {{- end }}
  # For commands such as `strandline drain`, which use the listener of the nodes.
  client.properties: |
    security.protocol={{ ternary "SSL" "PLAINTEXT" .Values.tls.enabled }}
    {{- if .Values.tls.enabled }}{{ include "strandline.stores" . | nindent 4 }}{{ end }}
