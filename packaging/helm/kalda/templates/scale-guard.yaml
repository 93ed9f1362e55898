{{- if .Values.scaleGuard }}
{{- $name := include "kalda.name" . }}
# Refuses what the hook before-upgrade would prepare or refuse, if a change comes without that hook.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "kalda.globalName" . }}
  labels: {{- include "kalda.labels" . | nindent 4 }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote .Release.Namespace }}}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: [{{ quote $name }}{{ if .Values.controllers.dedicated }}, {{ $name }}-controller{{ end }}]
  variables:
    - {name: before, expression: "oldObject.?spec.?replicas.orValue(0)"}
    - {name: after, expression: "object.?spec.?replicas.orValue(0)"}
    # A server-side diff comes before the hook that drains.
    - {name: isDiff, expression: "request.?dryRun.orValue(false) && request.kind.kind != 'Scale'"}
  validations:
    - expression: object.metadata.?annotations[?'kalda/fixed'] == oldObject.metadata.?annotations[?'kalda/fixed']
      message: The values in the annotation kalda/fixed cannot change in a running cluster.
    - expression: variables.after == variables.before{{ if eq .Values.server "kafka" }} || request.name == '{{ $name }}'{{ end }}
      message: The number of voters is fixed.
    - expression: >-
        variables.after >= variables.before || variables.isDiff ||
        oldObject.metadata.?annotations[?'kalda/drained'].orValue('') == string(variables.before) + ' to ' + string(variables.after)
      message: Brokers must be drained first. Lower the value replicas with helm upgrade, whose hook does that.
    {{- if .Values.external.enabled }}
    - expression: variables.after == variables.before || request.kind.kind != 'Scale'
      message: Each broker needs a Service for outside access. Change the value replicas with helm upgrade.
    {{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "kalda.globalName" . }}
  labels: {{- include "kalda.labels" . | nindent 4 }}
spec:
  policyName: {{ include "kalda.globalName" . }}
  validationActions: [Deny]
{{- end }}
