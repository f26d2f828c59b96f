{{- if not .Values.clusterSecret.existingSecret }}
{{- $name := printf "%s-cluster" (include "strandline.name" .) }}
{{- $installed := lookup "v1" "Secret" .Release.Namespace $name -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "strandline.labels" . | nindent 4 }}
  annotations: {{- include "strandline.keep" . | nindent 4 }}
# A broker that restarted with another secret could not rejoin the cluster.
immutable: true
data:
  secret: {{ dig "data" "secret" (randAlphaNum 48 | b64enc) $installed | quote }}
{{- end }}
