{{- $name := include "keelson.name" . }}

{{- with .Values.offline }}
{{- if .args }}
{{- $args := include "keelson.offlineArgs" $ | fromJsonArray }}
{{- $claim := dict "persistentVolumeClaim" (dict "claimName" (printf "data-%s-%d" $name (int .ordinal))) }}
{{- include "keelson.job" (dict "root" $ "role" "offline" "args" $args "data" $claim "retries" 0) }}
{{- end }}
{{- end }}

{{- if .Values.publishCa }}
{{- $ca := printf "%s-ca" $name }}
{{- $metadata := dict "name" $ca "namespace" .Release.Namespace "labels" (include "keelson.labels" . | fromYaml) | toJson }}
{{- /* The members' ServiceAccount may hold the pull secret. */}}
{{- $named := ternary "" .Values.serviceAccountName (eq (toString .Values.serviceAccountName) "default") }}
{{- $account := $named | default $ca }}
{{- $overrides := dict "restartPolicy" "OnFailure" "serviceAccountName" $account "automountServiceAccountToken" true }}
{{- /* So may "default". But most pods of the namespace have its token, so it must not be permitted to change the CA. */}}
{{- if not (or $named (include "keelson.pod" . | fromYaml).spec.imagePullSecrets) }}
  {{- with (lookup "v1" "ServiceAccount" .Release.Namespace "default").imagePullSecrets }}{{ $_ := set $overrides "imagePullSecrets" . }}{{ end }}
{{- end }}
{{- /* It runs at every upgrade, since the secret may have been rotated. */}}
{{- include "keelson.job" (dict "root" . "role" "ca" "args" (list "pod" "publish-ca" $ca) "retries" 6 "overrides" $overrides "run" .Release.Revision) }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{ $metadata }}
{{- if not $named }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{ $metadata }}
{{- end }}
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
  - { kind: ServiceAccount, name: {{ $account | quote }}, namespace: {{ .Release.Namespace | quote }} }
{{- end }}
