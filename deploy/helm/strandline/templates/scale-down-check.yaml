{{- $name := include "strandline.name" . }}
{{- $removed := untilStep (int .Values.replicas) (include "strandline.previousReplicas" . | int) 1 }}
{{- if $removed }}
{{- $bootstrap := list }}
{{- range until (int .Values.voters) }}
  {{- $bootstrap = append $bootstrap (printf "%s-%d.%s:9094" $name . (include "strandline.domain" $)) }}
{{- end -}}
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
          image: {{ include "strandline.image" $ }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          args: [drain, "{{ . }}", --check, --bootstrap-server, {{ join "," $bootstrap | quote }}, --command-config, /config/client.properties]
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 512Mi}
          {{- include "strandline.containerSecurity" $ | nindent 10 }}
          volumeMounts: {{- include "strandline.mounts" $ | nindent 12 }}
        {{- end }}
      volumes: {{- include "strandline.volumes" . | nindent 8 }}
{{- end }}
