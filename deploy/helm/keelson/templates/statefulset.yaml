{{- include "keelson.checkValues" . -}}
{{- include "keelson.checkFixed" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "keelson.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "keelson.labels" . | nindent 4 }}
  annotations:
    keelson/pod-checksum: {{ include "keelson.podChecksum" . | quote }}
    # As written: the API server stores 1024Mi as 1Gi.
    keelson/volume-size: {{ quote .Values.persistence.size }}
    {{- if .Values.insecure }}
    keelson/insecure: "true"
    {{- end }}
    {{- with include "keelson.checkUpgrade" . }}
    keelson/shrunk-at: {{ quote . }}
    {{- end }}
spec:
  replicas: {{ include "keelson.replicas" . }}
  serviceName: {{ include "keelson.name" . }}-peers
  # No member is ready before the others run.
  podManagementPolicy: Parallel
  {{- $template := include "keelson.pausedPod" . }}
  {{- $probe := (first (fromYaml $template).spec.containers).readinessProbe }}
  {{- if and (not $probe.initialDelaySeconds) (gt (include "keelson.replicas" . | int) 1) }}
  # This is the pause only for pods that lack the readiness delay, after scaling from one. The upgrade that adds the delay
  # removes it, because Kubernetes 1.37 deletes at once all old pods that have been ready for less time.
  minReadySeconds: {{ include "keelson.pauseSeconds" . }}
  {{- end }}
  {{- if eq (.Values.updateStrategy | default "") "OnDelete" }}
  updateStrategy: { type: OnDelete }
  {{- else }}
  # Without a partition, a broken pod that is deleted during an update would come back with the old template.
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 0 } }
  {{- end }}
  selector:
    matchLabels: {{- include "keelson.selector" . | nindent 6 }}
  template: {{- $template | nindent 4 }}
  # This list is atomic, so it states the defaults that the API server would add: volumeMode and status.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        volumeMode: Filesystem
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ quote .Values.persistence.size }} }
      status: { phase: Pending }
