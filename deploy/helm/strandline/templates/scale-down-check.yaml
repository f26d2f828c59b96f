{{- $name := include "strandline.name" . }}
{{- $removed := untilStep (int .Values.replicas) (include "strandline.previousReplicas" . | int) 1 }}
{{- if $removed }}
# Runs before a scale-down. If a broker that would be removed is not drained, the Job fails and Helm changes nothing.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-scale-down
  namespace: {{ .Release.Namespace }}
  labels: {{- include "strandline.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  template:
    metadata:
      labels:
        {{- include "strandline.labels" . | nindent 8 }}
        app.kubernetes.io/component: scale-down
    spec:
      {{- include "strandline.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        {{- range $removed }}
        - name: broker-{{ . }}
          {{- include "strandline.command" (list $ "drain" . "--check") | nindent 10 }}
        {{- end }}
      volumes: {{- include "strandline.volumes" . | nindent 8 }}
{{- end }}
