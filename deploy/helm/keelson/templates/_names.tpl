{{- define "keelson.application" -}}
{{ .Values.nameOverride | default "keelson" }}
{{- end -}}

{{/* At most 52 characters: Kubernetes appends a hash to it in a label of every pod. */}}
{{- define "keelson.name" -}}
{{- $application := include "keelson.application" . -}}
{{- $default := ternary .Release.Name (printf "%s-%s" .Release.Name $application) (contains $application .Release.Name) -}}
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
{{ ternary .Values.size .Values.replicas (kindIs "invalid" .Values.replicas) | int }}
{{- end -}}

{{- define "keelson.image" -}}
{{- $image := .Values.image -}}
{{- $registry := dig "imageRegistry" "" (.Values.global | default dict) | default $image.registry -}}
{{- if and $registry (not (regexMatch "^(localhost|[^/]*[.:][^/]*)/" $image.repository)) -}}
  {{- trimSuffix "/" $registry }}/
{{- end -}}
{{- $image.repository }}:{{ $image.tag | default .Chart.AppVersion }}{{ with $image.digest }}@{{ . }}{{ end -}}
{{- end -}}

{{- define "keelson.selector" -}}
app.kubernetes.io/name: {{ include "keelson.application" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* commonLabels cannot override the chart's own. */}}
{{- define "keelson.labels" -}}
{{- $labels := include "keelson.selector" . | fromYaml -}}
{{- $_ := set $labels "app.kubernetes.io/version" .Chart.AppVersion -}}
{{- $_ := set $labels "app.kubernetes.io/managed-by" .Release.Service -}}
{{- $_ := set $labels "helm.sh/chart" (printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_") -}}
{{- merge $labels (.Values.commonLabels | default dict) | toYaml -}}
{{- end -}}
