{{- $labels := merge (include "keelson.labels" . | fromYaml) .Values.monitoring.labels }}
{{- if .Values.monitoring.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "keelson.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "keelson.selector" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - { port: metrics, interval: {{ .Values.monitoring.interval }} }
{{- end }}
{{- if and .Values.monitoring.alerts (ne (include "keelson.replicas" .) "0") }}
{{- /* files/alerts.yml is a symbolic link to deploy/alerts.yml. The rules are narrowed to this release's members. */}}
{{- $own := printf "job=%q,namespace=%q,service=\"%s-peers\"" (include "keelson.application" .) .Release.Namespace (include "keelson.name" .) }}
{{- $rules := .Files.Get "files/alerts.yml" | replace "job=~\".*(etcd|keelson).*\"" $own | fromYaml }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "keelson.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  groups: {{- required "files/alerts.yml must be a link to deploy/alerts.yml, or a copy." $rules.groups | toYaml | nindent 4 }}
{{- end }}
