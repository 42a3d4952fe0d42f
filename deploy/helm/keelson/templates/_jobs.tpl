{{/*
The template of a pod that runs `keelson .args` once, with the members' settings. It has neither their probes nor the label
by which Services and the disruption budget select them. .data is its volume at /data, and .overrides replace fields of its spec.
*/}}
{{- define "keelson.jobPod" -}}
{{- $member := include "keelson.pod" .root | fromYaml -}}
{{- $container := omit (first $member.spec.containers) "ports" "startupProbe" "livenessProbe" "readinessProbe" -}}
{{- $_ := set $container "args" .args -}}
{{- $_ := set $container "terminationMessagePolicy" "FallbackToLogsOnError" -}}
{{- $spec := omit $member.spec "affinity" "topologySpreadConstraints" "terminationGracePeriodSeconds" -}}
{{- $_ := set $spec "containers" (list $container) -}}
{{- $_ := set $spec "volumes" (append $spec.volumes (set (.data | default (dict "emptyDir" dict)) "name" "data")) -}}
{{- $_ := set $spec "restartPolicy" "Never" -}}
{{- range $key, $value := .overrides }}{{ $_ := set $spec $key $value }}{{ end -}}
{{- $labels := set (omit $member.metadata.labels "app.kubernetes.io/name") "app.kubernetes.io/component" .role -}}
{{- dict "metadata" (set $member.metadata "labels" $labels) "spec" $spec | toYaml -}}
{{- end -}}

{{/* The metadata of the Job or CronJob of a .role. Its name ends in .suffix, and is at most .length characters long. */}}
{{- define "keelson.jobMetadata" -}}
name: {{ include "keelson.name" .root | trunc (sub .length (len .suffix) | int) | trimSuffix "-" }}{{ .suffix }}
namespace: {{ .root.Release.Namespace | quote }}
labels: {{- set (include "keelson.labels" .root | fromYaml) "app.kubernetes.io/component" .role | toYaml | nindent 2 }}
{{- end -}}

{{/* A Job's template is immutable, so its name changes with the template. */}}
{{- define "keelson.job" }}
{{- $template := include "keelson.jobPod" . }}
{{- $suffix := printf "-%s-%s" .role (toJson (list $template .run) | sha256sum | trunc 8) }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "keelson.jobMetadata" (dict "root" .root "role" .role "suffix" $suffix "length" 61) | nindent 2 }}
spec:
  backoffLimit: {{ .retries }}
  template: {{- $template | nindent 4 }}
{{- end }}

{{/* As JSON: the flags with which a command reads the members' backup. .flag takes the URL. */}}
{{- define "keelson.backupArgs" -}}
{{- $args := list -}}
{{- with .root.Values.backup.url }}{{ $args = append $args (printf "%s=%s" $.flag .) }}{{ end -}}
{{- if .root.Values.backup.keySecret }}{{ $args = append $args "--backup-key-file=/etc/keelson/backup/key" }}{{ end -}}
{{- toJson $args -}}
{{- end -}}

{{/* As JSON: offline.args, with the data directory and the backup for the commands that take them. A flag in offline.args wins. "--archive=" stands for --without-archive, since `recover` refuses an empty source. */}}
{{- define "keelson.offlineArgs" -}}
{{- $args := .Values.offline.args -}}
{{- $words := join " " $args -}}
{{- $added := list -}}
{{- with and (not (has "--without-archive" $args)) (get (dict "recover" "--archive" "backup" "--from") (first $args)) -}}
  {{- $added = include "keelson.backupArgs" (dict "root" $ "flag" .) | fromJsonArray -}}
{{- end -}}
{{- if not (regexMatch "^backup (list|verify)" $words) -}}
  {{- $added = append $added (printf "--data-dir=/data/%s" .Values.persistence.directory) -}}
{{- end -}}
{{- range $added -}}
  {{- if not (regexMatch (printf " %s(=| |$)" (splitList "=" . | first)) $words) }}{{ $args = append $args . }}{{ end -}}
{{- end -}}
{{- if has "--archive=" $args }}{{ $args = append (without $args "--archive=") "--without-archive" }}{{ end -}}
{{- toJson $args -}}
{{- end -}}
