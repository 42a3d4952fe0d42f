{{- /*
A Job that runs one command in a pod like the members'. Its pod has neither their labels, which Services select, nor their
probes. A Job's template is immutable, so its name changes with the template.
*/}}
{{- define "keelson.job" }}
{{- $member := include "keelson.pod" .root | fromYaml }}
{{- $container := omit (first $member.spec.containers) "ports" "lifecycle" "startupProbe" "livenessProbe" "readinessProbe" }}
{{- $spec := omit $member.spec "affinity" "topologySpreadConstraints" "terminationGracePeriodSeconds" }}
{{- $_ := set $spec "containers" (list (set $container "args" .args)) }}
{{- $_ := set $spec "volumes" (append $spec.volumes (set .data "name" "data")) }}
{{- range $key, $value := .overrides }}{{ $_ := set $spec $key $value }}{{ end }}
{{- $labels := omit $member.metadata.labels "app.kubernetes.io/name" }}
{{- $template := dict "metadata" (set $member.metadata "labels" $labels) "spec" $spec }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "keelson.name" .root | trunc 44 | trimSuffix "-" }}-{{ .role }}-{{ toJson (list $template .run) | sha256sum | trunc 8 }}
  namespace: {{ .root.Release.Namespace | quote }}
  labels: {{- set (include "keelson.labels" .root | fromYaml) "app.kubernetes.io/component" .role | toYaml | nindent 4 }}
spec:
  backoffLimit: {{ .retries }}
  template: {{- toYaml $template | nindent 4 }}
{{- end }}

{{- $name := include "keelson.name" . }}
{{- with .Values.offline }}
{{- if .args }}
{{- $args := append .args (printf "--data-dir=/data/%s" $.Values.persistence.directory) }}
{{- $claim := dict "persistentVolumeClaim" (dict "claimName" (printf "data-%s-%d" $name (int .ordinal))) }}
{{- include "keelson.job" (dict "root" $ "role" "offline" "args" $args "data" $claim "retries" 0 "overrides" (dict "restartPolicy" "Never")) }}
{{- end }}
{{- end }}

{{- if .Values.publishCa }}
{{- $ca := printf "%s-ca" $name }}
{{- $metadata := dict "name" $ca "namespace" .Release.Namespace "labels" (include "keelson.labels" . | fromYaml) | toJson }}
{{- $overrides := dict "restartPolicy" "OnFailure" "serviceAccountName" $ca "automountServiceAccountToken" true }}
{{- /* It runs at every upgrade, since the secret may have been rotated. */}}
{{- include "keelson.job" (dict "root" . "role" "ca" "args" (list "pod" "publish-ca" $ca) "data" (dict "emptyDir" dict) "retries" 6 "overrides" $overrides "run" .Release.Revision) }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{ $metadata }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{ $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ $metadata }}
rules:
  - { apiGroups: [""], resources: [configmaps], resourceNames: [{{ $ca }}], verbs: [patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ $metadata }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $ca }} }
subjects:
  - { kind: ServiceAccount, name: {{ $ca }}, namespace: {{ .Release.Namespace | quote }} }
{{- end }}
