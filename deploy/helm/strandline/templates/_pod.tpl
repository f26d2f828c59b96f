{{/* The parts that the brokers' pods share with the scale-down check. */}}

{{- define "strandline.pod" -}}
automountServiceAccountToken: false
# The variables of a Service named strandline would look like settings.
enableServiceLinks: false
{{- with .Values.podSecurityContext }}
securityContext: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "strandline.containerSecurity" -}}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end -}}

{{- define "strandline.volumes" -}}
- name: config
  configMap: {name: {{ include "strandline.name" . }}}
{{- if .Values.tls.enabled }}
- name: tls
  secret: {secretName: {{ .Values.tls.existingSecret | quote }}}
{{- end }}
{{- end -}}

{{/* Without subPath, so that Kubernetes updates the files when a certificate is renewed. */}}
{{- define "strandline.mounts" -}}
- {name: config, mountPath: /config, readOnly: true}
{{- if .Values.tls.enabled }}
- {name: tls, mountPath: /tls, readOnly: true}
{{- end }}
{{- end -}}
