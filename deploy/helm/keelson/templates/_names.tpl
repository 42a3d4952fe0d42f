{{/* At most 52 characters: Kubernetes appends a hash to it in a label of every pod. */}}
{{- define "keelson.name" -}}
{{- $default := ternary .Release.Name (printf "%s-keelson" .Release.Name) (contains "keelson" .Release.Name) -}}
{{- .Values.fullnameOverride | default $default | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{/* The DNS name of the headless Service, which resolves to every pod. */}}
{{- define "keelson.peers" -}}
{{ include "keelson.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "keelson.secretName" -}}
{{ .Values.existingSecret | default (include "keelson.name" .) }}
{{- end -}}

{{- define "keelson.replicas" -}}
{{ .Values.replicas | default .Values.size | int }}
{{- end -}}

{{- define "keelson.selector" -}}
app.kubernetes.io/name: keelson
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "keelson.labels" -}}
{{ include "keelson.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}
