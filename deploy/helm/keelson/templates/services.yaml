apiVersion: v1
kind: Service
metadata:
  name: {{ include "keelson.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "keelson.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "keelson.selector" . | nindent 4 }}
  ports:
    - { name: client, port: {{ .Values.service.port }}, targetPort: client }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "keelson.name" . }}-peers
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- set (include "keelson.labels" . | fromYaml) "app.kubernetes.io/component" "peers" | toYaml | nindent 4 }}
spec:
  clusterIP: None
  # Members must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {{- include "keelson.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379, targetPort: client }
    - { name: peer, port: 2380, targetPort: peer }
    - { name: metrics, port: 2381, targetPort: metrics }
