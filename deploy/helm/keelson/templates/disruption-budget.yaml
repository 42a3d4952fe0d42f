{{- /* A single member has no quorum to protect, and a budget would only block every drain. */}}
{{- if gt (int .Values.size) 1 }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "keelson.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "keelson.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "keelson.selector" . | nindent 6 }}
{{- end }}
