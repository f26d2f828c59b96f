{{- if (.Values.replay).replicas }}
{{- $replay := .Values.replay }}{{ $name := include "strandline.replayName" . }}
{{- $selector := include "strandline.component" (list . "replay") }}
{{- $args := list "replay" "--from" .Values.store.url "--config" "/config/replay.properties" }}
{{- with $replay.cluster | default (get .Values.config "strandline.cluster.id") }}{{ $args = append $args (print "--cluster=" .) }}{{ end }}
{{- if $replay.rules }}{{ $args = append $args "--acls=/config/replay.rules" }}{{ end }}
{{- if $replay.allowAnonymous }}
  {{- $args = append $args "--allow-anonymous" }}
{{- else if not (include "strandline.hasLogins" .) }}
  {{- fail "replay brokers need logins: set sasl.mechanisms or tls.clientAuth, or replay.allowAnonymous" }}
{{- end }}
# Gives each replay broker its DNS name. Each is a cluster of its own, so clients must not use the Service's name.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "strandline.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- $selector | nindent 4 }}
  ports:
    - {name: client, port: 9092, targetPort: client}
    - {name: http, port: 9644, targetPort: http}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "strandline.labels" . | nindent 4 }}
spec:
  replicas: {{ $replay.replicas }}
  serviceName: {{ $name }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (fromYaml $selector) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        strandline/settings: {{ print (include "strandline.replaySettings" .) $replay.rules | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "strandline.pod" . | nindent 6 }}
      serviceAccountName: {{ $replay.serviceAccountName | default (include "strandline.serviceAccount" .) }}
      containers:
        - name: strandline
          {{- include "strandline.container" . | nindent 10 }}
          args: {{ toJson $args }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NODE_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- with $replay.existingSecret | default .Values.store.existingSecret }}
          envFrom:
            - secretRef: {name: {{ . | quote }}}
          {{- end }}
          ports:
            - {name: client, containerPort: 9092}
            - {name: http, containerPort: 9644}
          {{- include "strandline.probes" (include "strandline.replayConfig" . | fromJson) | nindent 10 }}
          {{- with $replay.resources | default .Values.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts: {{- include "strandline.serverMounts" . | nindent 12 }}
      volumes: {{- include "strandline.serverVolumes" . | nindent 8 }}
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
          requests: {storage: {{ $replay.size | default "20Gi" }}}
{{- end }}
