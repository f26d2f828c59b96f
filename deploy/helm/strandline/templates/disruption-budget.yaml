# A returning broker is ready only when its replicas are in sync, so evictions never stop two replicas of a partition.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "strandline.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "strandline.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "strandline.selector" . | nindent 6 }}
