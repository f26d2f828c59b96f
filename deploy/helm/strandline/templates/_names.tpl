{{/* Names, labels and addresses. */}}

{{/* The limit leaves room for the suffixes of pods and Services. */}}
{{- define "strandline.name" -}}
{{- ternary .Release.Name (printf "%s-strandline" .Release.Name) (contains "strandline" .Release.Name) | trunc 48 | trimSuffix "-" -}}
{{- end -}}

{{/* The name of a resource that belongs to no namespace. */}}
{{- define "strandline.globalName" -}}
{{ include "strandline.name" . }}.{{ .Release.Namespace }}
{{- end -}}

{{- define "strandline.serviceAccount" -}}
{{ .Values.serviceAccount.name | default (include "strandline.name" .) }}
{{- end -}}

{{- define "strandline.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end -}}

{{/* A broker's DNS name is its pod's name, a dot, and this domain. */}}
{{- define "strandline.domain" -}}
{{ include "strandline.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "strandline.labels" -}}
app.kubernetes.io/name: strandline
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/* Selects one kind of pod. The argument is a list of the root context and the kind. */}}
{{- define "strandline.component" -}}
app.kubernetes.io/name: strandline
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end -}}

{{- define "strandline.selector" -}}
{{ include "strandline.component" (list . "broker") }}
{{- end -}}

{{- define "strandline.replayName" -}}
{{ include "strandline.name" . | trunc 45 | trimSuffix "-" }}-replay
{{- end -}}

{{/* Annotations of resources that must outlive the release. */}}
{{- define "strandline.keep" -}}
helm.sh/resource-policy: keep
argocd.argoproj.io/sync-options: Prune=false,Delete=false
{{- end -}}
