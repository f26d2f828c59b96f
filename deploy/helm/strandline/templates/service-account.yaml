{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "strandline.serviceAccount" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "strandline.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- if .Values.zones.rackFromNode }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "strandline.globalName" . }}
  labels: {{- include "strandline.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "strandline.globalName" . }}
  labels: {{- include "strandline.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ include "strandline.globalName" . }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "strandline.serviceAccount" . }}, namespace: {{ .Release.Namespace }}}
{{- end }}
