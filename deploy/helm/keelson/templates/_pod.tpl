{{/* The pod template. The size and the users are in files, so changing them restarts no pod. */}}
{{- define "keelson.pod" -}}
{{- $name := include "keelson.name" . -}}
{{- $service := printf "%s.%s" $name .Release.Namespace -}}
{{- $names := list $name $service (printf "%s.svc" $service) (printf "%s.svc.%s" $service .Values.clusterDomain) -}}
metadata:
  labels:
    {{- merge (include "keelson.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 4 }}
  {{- with .Values.podAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  automountServiceAccountToken: false
  # A Service named keelson or etcd would otherwise add KEELSON_* or ETCD_* variables.
  enableServiceLinks: false
  securityContext: {{- toYaml .Values.podSecurityContext | nindent 4 }}
  {{- range $key := list "serviceAccountName" "priorityClassName" "nodeSelector" "tolerations" }}
  {{- with get $.Values $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ quote . }}
    {{- end }}
  {{- end }}
  {{- $members := dict "matchLabels" (include "keelson.selector" . | fromYaml) }}
  {{- $perNode := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $members }}
  affinity:
    podAntiAffinity:
      {{- if eq .Values.antiAffinity "required" }}
      requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $perNode }}]
      {{- else }}
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm: {{ toJson $perNode }}
      {{- end }}
  topologySpreadConstraints:
    - topologyKey: topology.kubernetes.io/zone
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector: {{ toJson $members }}
  containers:
    - name: keelson
      image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args:
        - --name=$(POD_NAME)
        - --data-dir=/data/{{ .Values.persistence.directory }}
        - --cluster-peers={{ include "keelson.peers" . }}
        - --cluster-address=$(POD_NAME).{{ include "keelson.peers" . }}
        - --cluster-size-file=/etc/keelson/config/cluster-size
        - --auth-users-file=/etc/keelson/config/users.yaml
        - {{ printf "--tls-san=%s" (concat $names .Values.extraNames | join ",") | quote }}
        - --listen-metrics-urls=http://0.0.0.0:2381
        {{- with .Values.backup.url }}
        - {{ printf "--backup-to=%s" . | quote }}
        {{- end }}
        {{- if .Values.backup.keySecret }}
        - --backup-key-file=/etc/keelson/backup/key
        {{- end }}
        {{- if .Values.backup.restoreIfEmpty }}
        - --restore-if-empty
        {{- end }}
        {{- range .Values.extraArgs }}
        - {{ quote . }}
        {{- end }}
      env:
        - name: POD_NAME
          valueFrom: { fieldRef: { fieldPath: metadata.name } }
        # A variable, so that commands run by `kubectl exec` use it too.
        - name: KEELSON_SECRET_FILE
          value: /etc/keelson/secret/secret
        {{- with .Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.backup.credentialsSecret }}
      envFrom:
        - secretRef: { name: {{ quote . }} }
      {{- end }}
      ports:
        - { name: client, containerPort: 2379 }
        - { name: peer, containerPort: 2380 }
        - { name: metrics, containerPort: 2381 }
      # Up to 30 minutes to load a large database.
      startupProbe:
        httpGet: { path: /livez, port: metrics }
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 900
      livenessProbe:
        httpGet: { path: /livez, port: metrics }
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: { path: /readyz, port: metrics }
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 3
      resources: {{ toJson .Values.resources }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: { drop: [ALL] }
      # No subPath: the kubelet would not update the files.
      volumeMounts:
        - { name: data, mountPath: /data }
        - { name: config, mountPath: /etc/keelson/config, readOnly: true }
        - { name: secret, mountPath: /etc/keelson/secret, readOnly: true }
        {{- if .Values.backup.keySecret }}
        - { name: backup-key, mountPath: /etc/keelson/backup, readOnly: true }
        {{- end }}
  # Mode 288 is 0440.
  volumes:
    - name: config
      projected:
        defaultMode: 288
        sources:
          - configMap: { name: {{ $name }} }
          {{- with .Values.auth.passwordsSecret }}
          - secret: { name: {{ quote . }} }
          {{- end }}
    - name: secret
      secret: { secretName: {{ include "keelson.secretName" . | quote }}, defaultMode: 288 }
    {{- with .Values.backup.keySecret }}
    - name: backup-key
      secret: { secretName: {{ quote . }}, defaultMode: 288 }
    {{- end }}
{{- end -}}

{{/* Changes exactly when the pods would be restarted. */}}
{{- define "keelson.podChecksum" -}}
{{ include "keelson.pod" . | fromYaml | toJson | sha256sum }}
{{- end -}}
