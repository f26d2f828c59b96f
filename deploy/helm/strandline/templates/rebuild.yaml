{{- define "strandline.rebuildPod" -}}
{{- $name := include "strandline.name" . }}
{{- $args := list "rebuild" "--from" .Values.store.url "--config" (printf "/config/%s-0.properties" $name) "--brokers" (until (int .Values.replicas) | join ",") -}}
metadata:
  labels: {{- merge (include "strandline.component" (list . "rebuild") | fromYaml) .Values.podLabels | toYaml | nindent 4 }}
  annotations:
    strandline/settings: {{ include "strandline.settings" (list . 0) | sha256sum | quote }}
    {{- with .Values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- include "strandline.pod" . | nindent 2 }}
  serviceAccountName: {{ include "strandline.serviceAccount" . }}
  restartPolicy: Never
  {{- include "strandline.zoneContainer" . | nindent 2 }}
  containers:
    - name: rebuild
      {{- include "strandline.nodeContainer" . | nindent 6 }}
      args: {{ concat $args (.Values.rebuild.options | default list) | toJson }}
      terminationMessagePolicy: FallbackToLogsOnError
  volumes:
    - name: data
      persistentVolumeClaim: {claimName: data-{{ $name }}-0}
    {{- include "strandline.nodeVolumes" . | nindent 4 }}
{{- end -}}

{{- if (.Values.rebuild).enabled }}
{{- $pod := include "strandline.rebuildPod" . }}
# Fills the empty volume of broker 0 from the bucket, while the StatefulSet has no pods.
# It is no hook, because a tool that waits for the claims before its hooks would wait forever.
apiVersion: batch/v1
kind: Job
metadata:
  {{- /* A Job's pod cannot change, so other values need another Job. */}}
  name: {{ include "strandline.name" . }}-rebuild-{{ sha256sum $pod | trunc 6 }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "strandline.labels" . | nindent 4 }}
    app.kubernetes.io/component: rebuild
spec:
  # The command continues after an interruption. It fails while the pod of broker 0 is still stopping.
  backoffLimit: 3
  podReplacementPolicy: Failed
  template: {{- $pod | nindent 4 }}
{{- end }}
