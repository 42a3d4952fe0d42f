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
    {{- /* A member takes a file that lacks one of its lists for half-saved. */}}
    {{- dict "roles" (.Values.auth.roles | default list) "users" (.Values.auth.users | default list) | toYaml | nindent 4 }}
  {{- end }}
