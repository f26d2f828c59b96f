{{- include "strandline.guards" . }}
{{- $name := include "strandline.name" . }}
{{- $pod := include "strandline.brokerPod" . }}
{{- include "strandline.guardRoll" (list . (sha256sum $pod)) }}
{{- $firstSize := .Values.previous.size | default .Values.persistence.size }}
{{- with include "strandline.installed" . | fromJson }}
  {{- $firstSize = (first .spec.volumeClaimTemplates).spec.resources.requests.storage }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "strandline.labels" . | nindent 4 }}
  annotations:
    {{- include "strandline.members" . | nindent 4 }}
    strandline/tls: {{ .Values.tls.enabled | quote }}
    strandline/pod: {{ sha256sum $pod | quote }}
    {{- if (.Values.rebuild).enabled }}
    strandline/rebuild: "true"
    {{- end }}
spec:
  replicas: {{ if (.Values.rebuild).enabled }}0{{ else }}{{ .Values.replicas }}{{ end }}
  serviceName: {{ $name }}-nodes
  # No voter becomes ready before the others run. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy: {type: {{ ternary "OnDelete" "RollingUpdate" .Values.restart.byHand }}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{- include "strandline.selector" . | nindent 6 }}
  template: {{- $pod | nindent 4 }}
  # Kubernetes uses this template only to replace a deleted claim. See claims.yaml.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        volumeMode: Filesystem
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests: {storage: {{ $firstSize }}}
