{{- include "keelson.checkValues" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "keelson.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "keelson.labels" . | nindent 4 }}
  annotations:
    keelson/pod-checksum: {{ include "keelson.podChecksum" . | quote }}
    {{- with include "keelson.checkUpgrade" . }}
    keelson/shrunk-at: {{ quote . }}
    {{- end }}
spec:
  replicas: {{ include "keelson.replicas" . }}
  serviceName: {{ include "keelson.name" . }}-peers
  # No member is ready before the others run.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  selector:
    matchLabels: {{- include "keelson.selector" . | nindent 6 }}
  template: {{- include "keelson.pod" . | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ quote .Values.persistence.size }} }
