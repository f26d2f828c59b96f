{{/* The template of the brokers' pods. Any change of it restarts them. */}}

{{- define "strandline.brokerPod" -}}
{{- $name := include "strandline.name" . }}
{{- $scheme := ternary "HTTPS" "HTTP" (eq (get .Values.config "strandline.http.ssl.enable" | toString) "true") -}}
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
  topologySpreadConstraints:
    - maxSkew: 1
      topologyKey: {{ .Values.zones.topologyKey }}
      whenUnsatisfiable: {{ .Values.zones.whenUnsatisfiable }}
      labelSelector:
        matchLabels: {{- include "strandline.selector" . | nindent 10 }}
  {{- if .Values.oneBrokerPerNode }}
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {{- include "strandline.selector" . | nindent 14 }}
  {{- end }}
  {{- if .Values.zones.rackFromNode }}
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
      {{- include "strandline.containerSecurity" . | nindent 6 }}
      volumeMounts:
        - {name: account, mountPath: /account, readOnly: true}
        - {name: zone, mountPath: /zone}
  {{- end }}
  containers:
    - name: strandline
      image: {{ include "strandline.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args: [server, --config, /config/$(POD_NAME).properties]
      env:
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: NODE_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
        - name: STRANDLINE_CLUSTER_SECRET
          valueFrom:
            secretKeyRef: {name: {{ .Values.clusterSecret.existingSecret | default (printf "%s-cluster" $name) | quote }}, key: secret}
        {{- with .Values.extraEnv }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.store.existingSecret }}
      envFrom:
        - secretRef: {name: {{ . | quote }}}
      {{- end }}
      ports:
        - {name: client, containerPort: 9092}
        - {name: controller, containerPort: 9093}
        - {name: internal, containerPort: 9094}
        {{- if .Values.external.enabled }}
        - {name: external, containerPort: 9095}
        {{- end }}
        - {name: http, containerPort: 9644}
      # Liveness never depends on recovery, the other brokers or the bucket. A restart would not help there.
      startupProbe:
        httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
        periodSeconds: 2
        failureThreshold: 150
      livenessProbe:
        httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
        periodSeconds: 2
        timeoutSeconds: 5
        # Some versions of Kubernetes ignore minReadySeconds in a roll of parallel pods.
        initialDelaySeconds: {{ .Values.restart.delaySeconds }}
      {{- with .Values.resources }}
      resources: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- include "strandline.containerSecurity" . | nindent 6 }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/strandline}
        {{- include "strandline.mounts" . | nindent 8 }}
        {{- if .Values.zones.rackFromNode }}
        - {name: zone, mountPath: /zone, readOnly: true}
        {{- end }}
        {{- if .Values.tls.clientTrustSecret }}
        - {name: client-trust, mountPath: /client-trust, readOnly: true}
        {{- end }}
        {{- range $index, $secret := .Values.extraSecrets }}
        - {name: secret-{{ $index }}, mountPath: /secrets/{{ $secret }}, readOnly: true}
        {{- end }}
  volumes:
    {{- include "strandline.volumes" . | nindent 4 }}
    {{- with .Values.tls.clientTrustSecret }}
    - name: client-trust
      secret: {secretName: {{ . | quote }}}
    {{- end }}
    {{- range $index, $secret := .Values.extraSecrets }}
    - name: secret-{{ $index }}
      secret: {secretName: {{ $secret | quote }}}
    {{- end }}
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
