{{- if not (or .Values.existingSecret .Values.insecure) }}
{{- $name := include "keelson.name" . }}
{{- $secret := lookup "v1" "Secret" .Release.Namespace $name | dig "data" "secret" "" }}
{{- if not $secret }}
  {{- include "keelson.checkFixed" . }}
  {{- if lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
    {{- fail (printf "The cluster runs, but the Secret %s does not exist, and a new secret would lock out every client. Put it back, or set existingSecret." $name) }}
  {{- end }}
  {{- /* The format of `keelson secret new`: 256 random bits and a checksum. */}}
  {{- $key := randBytes 32 | sha256sum }}
  {{- $secret = printf "keelson1-%s-%s\n" $key (sha256sum $key | trunc 8) | b64enc }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "keelson.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "keelson.labels" . | nindent 4 }}
  annotations:
    # Like the volumes, it outlives the release.
    helm.sh/resource-policy: keep
# A tool that renders without reading the cluster gets a new secret each time. The API server must refuse that one.
immutable: true
data:
  secret: {{ $secret }}
{{- end }}
