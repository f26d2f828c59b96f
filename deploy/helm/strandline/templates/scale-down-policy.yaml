{{- if .Values.scaleDownPolicy }}
# Rejects a scale-down that scale-down-check.yaml has not checked: by kubectl, by an autoscaler, or by a rollback.
# A scale to 0 is allowed, because it stops the cluster and removes no broker.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "strandline.globalName" . }}
  labels: {{- include "strandline.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ .Release.Namespace | quote }}}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: [{{ include "strandline.name" . }}]
  variables:
    - {name: before, expression: "oldObject.spec.?replicas.orValue(0)"}
    - {name: after, expression: "object.spec.?replicas.orValue(0)"}
    - {name: checked, expression: "object.metadata.?annotations[?'strandline/checked-scale-down'].orValue('')"}
    - {name: checkedEarlier, expression: "oldObject.metadata.?annotations[?'strandline/checked-scale-down'].orValue('')"}
  validations:
    - expression: >-
        variables.after >= variables.before || variables.after == 0 ||
        (variables.checked != variables.checkedEarlier && variables.checked == string(variables.before) + ' to ' + string(variables.after))
      message: the removed brokers may hold replicas; drain them, and then lower `replicas` with helm upgrade
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "strandline.globalName" . }}
  labels: {{- include "strandline.labels" . | nindent 4 }}
spec:
  policyName: {{ include "strandline.globalName" . }}
  validationActions: [Deny]
{{- end }}
