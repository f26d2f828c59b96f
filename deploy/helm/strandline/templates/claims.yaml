{{- /* The chart creates the claims itself, because Kubernetes cannot change a StatefulSet's claim template. */}}
{{- range until (int .Values.replicas) }}
{{- $name := printf "data-%s-%d" (include "strandline.name" $) . }}
{{- include "strandline.guardClaim" (list $ $name) }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "strandline.labels" $ | nindent 4 }}
  annotations:
    {{- include "strandline.keep" $ | nindent 4 }}
    {{- if eq . 0 }}{{ include "strandline.members" $ | nindent 4 }}{{ end }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with $.Values.persistence.storageClass }}
  storageClassName: {{ . | quote }}
  {{- end }}
  resources:
    requests: {storage: {{ $.Values.persistence.size }}}
{{- end }}
