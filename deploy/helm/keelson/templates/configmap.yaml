apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "keelson.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "keelson.labels" . | nindent 4 }}
data:
  cluster-size: {{ int .Values.size | quote }}
  {{- if not .Values.insecure }}
  users.yaml: |
    {{- pick .Values.auth "roles" "users" | toYaml | nindent 4 }}
  {{- end }}
