{{/* The template of the brokers' pods, and the parts that a rebuild shares with it. Any change restarts the brokers. */}}

{{- define "strandline.brokerPod" -}}
metadata:
  labels: {{- merge (include "strandline.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 4 }}
  annotations:
    {{- /* It covers only one broker, so that a change of `replicas` restarts no pod. */}}
    strandline/settings: {{ include "strandline.settings" (list . 0) | sha256sum | quote }}
    {{- with .Values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- include "strandline.pod" . | nindent 2 }}
  serviceAccountName: {{ include "strandline.serviceAccount" . }}
  terminationGracePeriodSeconds: {{ add .Values.stop.waitSeconds .Values.stop.graceSeconds }}
  {{- with .Values.priorityClassName }}
  priorityClassName: {{ . | quote }}
  {{- end }}
  {{- include "strandline.placement" . | nindent 2 }}
  {{- include "strandline.zoneContainer" . | nindent 2 }}
  containers:
    - name: strandline
      {{- include "strandline.nodeContainer" . | nindent 6 }}
      args: [server, --config, /config/$(POD_NAME).properties]
      ports:
        - {name: client, containerPort: 9092}
        - {name: controller, containerPort: 9093}
        - {name: internal, containerPort: 9094}
        {{- if .Values.external.enabled }}
        - {name: external, containerPort: 9095}
        {{- end }}
        - {name: http, containerPort: 9644}
      {{- include "strandline.probes" .Values.config | nindent 6 }}
        # Some versions of Kubernetes ignore minReadySeconds in a roll of parallel pods.
        initialDelaySeconds: {{ .Values.restart.delaySeconds }}
  volumes: {{- include "strandline.nodeVolumes" . | nindent 4 }}
{{- end -}}

{{- define "strandline.nodeContainer" -}}
{{ include "strandline.container" . }}
env:
  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: NODE_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
  - name: STRANDLINE_CLUSTER_SECRET
    valueFrom:
      secretKeyRef: {name: {{ .Values.clusterSecret.existingSecret | default (printf "%s-cluster" (include "strandline.name" .)) | quote }}, key: secret}
  {{- with .Values.extraEnv }}{{ toYaml . | nindent 2 }}{{ end }}
{{- with .Values.store.existingSecret }}
envFrom:
  - secretRef: {name: {{ . | quote }}}
{{- end }}
{{- with .Values.resources }}
resources: {{- toYaml . | nindent 2 }}
{{- end }}
volumeMounts:
  {{- include "strandline.serverMounts" . | nindent 2 }}
  {{- if .Values.zones.rackFromNode }}
  - {name: zone, mountPath: /zone, readOnly: true}
  {{- end }}
{{- end -}}

{{- define "strandline.nodeVolumes" -}}
{{ include "strandline.serverVolumes" . }}
{{- if .Values.zones.rackFromNode }}
- {name: zone, emptyDir: {}}
# Only the init container gets a token for the Kubernetes API.
- name: account
  projected:
    sources:
      - serviceAccountToken: {path: token, expirationSeconds: 600}
      - configMap: {name: kube-root-ca.crt}
{{- end }}
{{- end -}}

{{- define "strandline.zoneContainer" -}}
{{- if .Values.zones.rackFromNode -}}
initContainers:
  - name: zone
    image: {{ .Values.zones.image }}
    command: [sh, -c, {{ .Files.Get "zone.sh" | quote }}]
    env:
      - {name: LABEL, value: {{ .Values.zones.topologyKey | quote }}}
      - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
      - {name: ACCOUNT, value: /account}
      - {name: OUTPUT, value: /zone/zone.properties}
    resources:
      requests: {cpu: 10m, memory: 32Mi}
      limits: {memory: 32Mi}
    {{- include "strandline.containerSecurity" . | nindent 4 }}
    volumeMounts:
      - {name: account, mountPath: /account, readOnly: true}
      - {name: zone, mountPath: /zone}
{{- end }}
{{- end -}}
