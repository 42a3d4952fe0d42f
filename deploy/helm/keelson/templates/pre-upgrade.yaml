{{- /*
Asks the members whether they can spare one of them. Argo CD runs this hook before every sync, including the first, so its
pod must need nothing that the sync creates: it has no variables of the user's, and only the secret, if that exists. A
ServiceAccount may hold the pull secret, so it has the members' new one if that is known to exist, or else their present one.
*/}}
{{- $isWanted := ne (toString .Values.preUpgradeCheck) "false" }}
{{- if and $isWanted (gt (include "keelson.replicas" . | int) 1) (include "keelson.restartsPods" .) }}
{{- /* Every pod that may exist: the old number is not known under Argo CD. */}}
{{- $endpoints := list }}
{{- range until 7 }}
  {{- $host := printf "%s-%d.%s" (include "keelson.name" $) . (include "keelson.peers" $) }}
  {{- $endpoints = append $endpoints (printf "%s://%s:2379" (ternary "http" "https" ($.Values.insecure | default false)) $host) }}
{{- end }}
{{- /*
A member serves while its pod waits out the readiness delay, and Kubernetes 1.37 replaces all unready pods at once. So a
member counts only after that delay, one more probe, and 4 s for the kubelet's report. The limit keeps the Job's deadline.
*/}}
{{- $probe := (first (include "keelson.pod" . | fromYaml).spec.containers).readinessProbe }}
{{- $readySeconds := add $probe.initialDelaySeconds $probe.periodSeconds 4 | min 150 }}
{{- $timeout := printf "--command-timeout=%ds" (add $readySeconds 10) }}
{{- $args := list "pod" "pre-upgrade" $timeout (printf "--endpoints=%s" (join "," $endpoints)) }}
{{- $volumes := list }}
{{- $mounts := list }}
{{- if not .Values.insecure }}
  {{- $args = append $args "--secret-file=/etc/keelson/secret/secret" }}
  {{- $volumes = list (dict "name" "secret" "secret" (dict "secretName" (include "keelson.secretName" .) "defaultMode" 288 "optional" true)) }}
  {{- $mounts = list (dict "name" "secret" "mountPath" "/etc/keelson/secret" "readOnly" true) }}
{{- end }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "keelson.name" .) }}
{{- $account := dig "spec" "template" "spec" "serviceAccountName" "default" $live }}
{{- $wanted := .Values.serviceAccountName | default "default" }}
{{- if and .Release.IsUpgrade (ne $wanted $account) }}
  {{- if or (eq $wanted "default") (lookup "v1" "ServiceAccount" .Release.Namespace $wanted) }}{{ $account = $wanted }}{{ end }}
{{- end }}
{{- $overrides := dict "volumes" $volumes "serviceAccountName" $account }}
{{- $pod := include "keelson.jobPod" (dict "root" . "role" "pre-upgrade" "args" $args "overrides" $overrides) | fromYaml }}
{{- $container := omit (first $pod.spec.containers) "envFrom" }}
{{- $_ := set $container "env" (list (dict "name" "KEELSON_MIN_UPTIME" "value" (printf "%ds" $readySeconds))) }}
{{- $_ := set $container "volumeMounts" $mounts }}
{{- /* A cluster with space for three large members need not have it for a fourth. */}}
{{- $_ := set $container "resources" (dict "requests" (dict "cpu" "100m" "memory" "256Mi") "limits" (dict "cpu" "500m" "memory" "256Mi")) }}
{{- $_ := set $pod "spec" (set $pod.spec "containers" (list $container)) }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "keelson.jobMetadata" (dict "root" . "role" "pre-upgrade" "suffix" "-pre-upgrade" "length" 61) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # Within Helm's default timeout. Argo CD has none, and would wait forever for a pod that cannot start.
  activeDeadlineSeconds: 240
  template: {{- toYaml $pod | nindent 4 }}
{{- end }}
