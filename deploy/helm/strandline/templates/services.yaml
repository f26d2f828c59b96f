{{- $name := include "strandline.name" . -}}
# Clients bootstrap through this Service.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "strandline.labels" . | nindent 4 }}
spec:
  selector: {{- include "strandline.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 9092, targetPort: client}
---
# Gives each broker its DNS name. A broker must be reachable before it is ready, because it needs the others to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  namespace: {{ .Release.Namespace }}
  labels: {{- include "strandline.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "strandline.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 9092, targetPort: client}
    - {name: controller, port: 9093, targetPort: controller}
    - {name: internal, port: 9094, targetPort: internal}
    - {name: http, port: 9644, targetPort: http}
{{- $external := .Values.external }}
{{- range $id := until (ternary (int .Values.replicas) 0 $external.enabled) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-external-{{ $id }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "strandline.labels" $ | nindent 4 }}
  {{- with $external.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ $key | quote }}: {{ replace "{id}" (toString $id) $value | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $external.type }}
  # A broker can lead partitions before it is ready, and while it stops.
  publishNotReadyAddresses: true
  {{- if or (eq $external.type "LoadBalancer") (eq $external.host "{nodeIP}") }}
  # Keeps the client's address for ACLs and connection limits.
  externalTrafficPolicy: Local
  {{- end }}
  {{- if and (eq $external.type "LoadBalancer") $external.sourceRanges }}
  loadBalancerSourceRanges: {{- toYaml $external.sourceRanges | nindent 4 }}
  {{- end }}
  selector:
    {{- include "strandline.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $id }}
  ports:
    - name: external
      port: {{ $external.port }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNodePort $id }}
      {{- end }}
{{- end }}
