{{/* The pod template. The size and the users are in files, so that they can change without a restart. */}}
{{- define "keelson.pod" -}}
{{- $name := include "keelson.name" . -}}
{{- $hasOwnTmp := false -}}
{{- range .Values.extraVolumeMounts }}{{ if eq (clean .mountPath) "/tmp" }}{{ $hasOwnTmp = true }}{{ end }}{{ end -}}
metadata:
  labels:
    {{- merge (include "keelson.selector" . | fromYaml) .Values.podLabels (.Values.commonLabels | default dict) | toYaml | nindent 4 }}
  {{- with .Values.podAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  automountServiceAccountToken: false
  # A Service named keelson or etcd would otherwise add KEELSON_* or ETCD_* variables.
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 30 | int }}
  securityContext: {{- include "keelson.securityContext" . | nindent 4 }}
  {{- range $key := list "serviceAccountName" "priorityClassName" "nodeSelector" "tolerations" }}
  {{- with get $.Values $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- with concat (.Values.image.pullSecrets | default list) (get (.Values.global | default dict) "imagePullSecrets" | default list) }}
  imagePullSecrets:
    {{- range . }}
    - {{ ternary . (dict "name" .) (kindIs "map" .) | toJson }}
    {{- end }}
  {{- end }}
  {{- $members := dict "matchLabels" (include "keelson.selector" . | fromYaml) }}
  {{- $perNode := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $members }}
  {{- $apart := dict "requiredDuringSchedulingIgnoredDuringExecution" (list $perNode) }}
  {{- if ne .Values.antiAffinity "required" }}
  {{- $apart = dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $perNode)) }}
  {{- end }}
  {{- $affinity := .Values.affinity | default dict | deepCopy }}
  affinity: {{ set $affinity "podAntiAffinity" (dig "podAntiAffinity" $apart $affinity) | toJson }}
  {{- $zones := dict "topologyKey" "topology.kubernetes.io/zone" "maxSkew" 1 "whenUnsatisfiable" "ScheduleAnyway" "labelSelector" $members }}
  topologySpreadConstraints: {{ .Values.topologySpreadConstraints | default (list $zones) | toJson }}
  containers:
    - name: keelson
      image: {{ include "keelson.image" . | quote }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args:
        {{- /* A flag in extraArgs replaces the chart's, because a member warns of a repeated flag. */}}
        {{- range include "keelson.flags" . | fromYamlArray }}
        {{- if not (regexMatch (printf "(^| )-?%s(=| |$)" (regexFind "-[^-][^=]*" .)) (join " " $.Values.extraArgs)) }}
        - {{ quote . }}
        {{- end }}
        {{- end }}
        {{- range .Values.extraArgs }}
        - {{ quote . }}
        {{- end }}
      env:
        {{- include "keelson.environment" . | nindent 8 }}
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
      # By default, a member that hangs or is cut off leaves the Service after 2 to 3 s, before a lease of 10 s can expire.
      # Probes wait during an election, which is shorter than two of them.
      {{- $election := include "keelson.electionSeconds" . }}
      {{- $readiness := .Values.readiness | default dict }}
      readinessProbe:
        httpGet: { path: /readyz, port: metrics }
        {{- /*
        This is the pause after each pod of a rolling update. A new pod can serve as soon as it reaches its peers, but they
        dial its old address while DNS caches that, usually for 30 s. If all pods were replaced within that time, none
        would reach another.
        */}}
        initialDelaySeconds: {{ include "keelson.pauseSeconds" . }}
        periodSeconds: {{ $readiness.periodSeconds | default $election }}
        timeoutSeconds: {{ $readiness.timeoutSeconds | default $election }}
        failureThreshold: {{ $readiness.failureThreshold | default 2 }}
      resources: {{ toJson .Values.resources }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: { drop: [ALL] }
      # No subPath: the kubelet would not update the files.
      volumeMounts:
        - { name: data, mountPath: /data }
        - { name: config, mountPath: /etc/keelson/config, readOnly: true }
        {{- if not .Values.insecure }}
        - { name: secret, mountPath: /etc/keelson/secret, readOnly: true }
        {{- end }}
        {{- if .Values.backup.keySecret }}
        - { name: backup-key, mountPath: /etc/keelson/backup, readOnly: true }
        {{- end }}
        {{- if not $hasOwnTmp }}
        # The work directory of the commands that read the backup.
        - { name: keelson-tmp, mountPath: /tmp }
        {{- end }}
        {{- range .Values.extraVolumeMounts }}
        - {{ toJson . }}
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
    {{- if not .Values.insecure }}
    - name: secret
      secret: { secretName: {{ include "keelson.secretName" . | quote }}, defaultMode: 288 }
    {{- end }}
    {{- with .Values.backup.keySecret }}
    - name: backup-key
      secret: { secretName: {{ quote . }}, defaultMode: 288 }
    {{- end }}
    {{- if not $hasOwnTmp }}
    - { name: keelson-tmp, emptyDir: {} }
    {{- end }}
    {{- range .Values.extraVolumes }}
    - {{ toJson . }}
    {{- end }}
{{- end -}}

{{/* Helm 4 discards a null in a parent chart's values, so a subchart cannot rely on one to remove the default IDs. */}}
{{- define "keelson.securityContext" -}}
{{- $context := .Values.podSecurityContext | default dict -}}
{{- $isOpenShift := .Capabilities.APIVersions.Has "security.openshift.io/v1" -}}
{{- if kindIs "bool" .Values.openShift }}{{ $isOpenShift = .Values.openShift }}{{ end -}}
{{- range $key := list "runAsUser" "runAsGroup" "fsGroup" -}}
  {{- if and $isOpenShift (eq (get $context $key | int) 65534) }}{{ $context = omit $context $key }}{{ end -}}
{{- end -}}
{{- toYaml $context -}}
{{- end -}}

{{- define "keelson.pauseSeconds" -}}
35
{{- end -}}

{{/*
The pod template of the StatefulSet. A single pod has no peers to wait for, so it omits the readiness delay. But scaling
must restart no pod, so the delay changes only together with the rest of the template. That takes the live StatefulSet.
Where the chart cannot read the cluster, as under Argo CD, even a list is empty, and a single pod has the delay too.
*/}}
{{- define "keelson.pausedPod" -}}
{{- $pod := include "keelson.pod" . | fromYaml -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "keelson.name" .) -}}
{{- $isPaused := true -}}
{{- if eq (dig "metadata" "annotations" "keelson/pod-checksum" "" $live) (include "keelson.podChecksum" .) -}}
  {{- $isPaused = dig "spec" "template" "spec" "containers" (list dict) $live | first | dig "readinessProbe" "initialDelaySeconds" 0 -}}
{{- else if and (eq (int .Values.size) 1) (le (include "keelson.replicas" . | int) 1) -}}
  {{- $isPaused = not (or $live (include "keelson.readsCluster" .)) -}}
{{- end -}}
{{- if $isPaused -}}
  {{- include "keelson.pod" . -}}
{{- else -}}
  {{- $_ := unset (first $pod.spec.containers).readinessProbe "initialDelaySeconds" -}}
  {{- toYaml $pod -}}
{{- end -}}
{{- end -}}

{{/*
Renders "true" if the chart can read the cluster. Kubernetes puts this ConfigMap into every namespace, and reading it
needs no permission that an install does not need anyway. Only for a namespace that does not exist yet, as with
--create-namespace, a list has to tell.
*/}}
{{- define "keelson.readsCluster" -}}
{{- if lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt" -}}
true
{{- else if lookup "apps/v1" "StatefulSet" .Release.Namespace "" -}}
true
{{- end -}}
{{- end -}}

{{/* Changes exactly when the pods would be restarted. */}}
{{- define "keelson.podChecksum" -}}
{{ include "keelson.pod" . | fromYaml | toJson | sha256sum }}
{{- end -}}

{{/* Renders "true" if this upgrade may restart pods. Without a StatefulSet to compare with, as under Argo CD, any may. */}}
{{- define "keelson.restartsPods" -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "keelson.name" .) -}}
{{- $isChanged := ne (dig "metadata" "annotations" "keelson/pod-checksum" "" $live) (include "keelson.podChecksum" .) -}}
{{- $isOutdated := lt (dig "status" "updatedReplicas" 0 $live | int) (dig "spec" "replicas" 0 $live | int) -}}
{{- $isResumed := and (eq (dig "spec" "updateStrategy" "type" "" $live) "OnDelete") $isOutdated -}}
{{- if and (or $isChanged $isResumed) (ne (.Values.updateStrategy | default "") "OnDelete") (ne (include "keelson.replicas" .) "0") -}}
true
{{- end -}}
{{- end -}}

{{/* The flags that follow from the values, as a YAML list. */}}
{{- define "keelson.flags" -}}
{{- $name := include "keelson.name" . -}}
{{- $service := printf "%s.%s" $name .Release.Namespace -}}
{{- $names := list $name $service (printf "%s.svc" $service) (printf "%s.svc.%s" $service .Values.clusterDomain) -}}
- --name=$(POD_NAME)
- --data-dir=/data/{{ .Values.persistence.directory }}
- --cluster-peers={{ include "keelson.peers" . }}
- --cluster-address=$(POD_NAME).{{ include "keelson.peers" . }}
- --cluster-size-file=/etc/keelson/config/cluster-size
{{- if not .Values.insecure }}
- --auth-users-file=/etc/keelson/config/users.yaml
- {{ printf "--tls-san=%s" (concat $names .Values.extraNames | join ",") | quote }}
{{- end }}
- --listen-metrics-urls=http://0.0.0.0:2381
- --quota-auto-compaction
{{- with .Values.guestRole }}
- {{ printf "--auth-guest-role=%s" . | quote }}
{{- end }}
{{- if not (kindIs "invalid" .Values.frontThreads) }}
- --front-threads={{ .Values.frontThreads }}
{{- end }}
{{- if .Values.httpKeys }}
- --http-keys
{{- end }}
{{- with .Values.backup.url }}
- {{ printf "--backup-to=%s" . | quote }}
{{- end }}
{{- if .Values.backup.keySecret }}
- --backup-key-file=/etc/keelson/backup/key
{{- end }}
{{- if .Values.backup.restoreIfEmpty }}
- --restore-if-empty
{{- end }}
{{- with .Values.backup.restoreFrom }}
- {{ printf "--restore-from=%s" . | quote }}
{{- end }}
{{- end -}}

{{/* The chart's own variables. */}}
{{- define "keelson.variables" -}}
# A reference is atomic, so it states its defaults. Otherwise the stored object would differ from this one.
- name: POD_NAME
  valueFrom: { fieldRef: { apiVersion: v1, fieldPath: metadata.name } }
{{- if not .Values.insecure }}
# A variable, so that commands run by `kubectl exec` use it too.
- name: KEELSON_SECRET_FILE
  value: /etc/keelson/secret/secret
{{- else }}
- name: ALLOW_NONE_AUTHENTICATION
  value: "yes"
{{- end }}
{{- if not ((.Values.resources).limits).memory }}
# Without a limit the member sees the node's memory, but a pod that exceeds its request may be evicted.
- name: KEELSON_FRONT_THREADS_AUTO_BYTES
  valueFrom: { resourceFieldRef: { resource: requests.memory, divisor: "1" } }
{{- end }}
{{- end -}}

{{/*
The chart's variables and extraEnv, with each name once, because server-side apply refuses a repeated name. $(NAME) finds
only earlier variables, so a replacement takes the place of what it replaces, unless it refers to a later variable.
*/}}
{{- define "keelson.environment" -}}
{{- $names := list -}}
{{- $byName := dict -}}
{{- range concat (include "keelson.variables" . | fromYamlArray) (.Values.extraEnv | default list) -}}
{{- $variable := deepCopy . -}}
{{- $name := .name -}}
{{- with get $byName $name -}}
{{- $own := printf "$(%s)" $name -}}
{{- $value := toString $variable.value -}}
{{- if contains $own (replace "$$" "" $value) -}}
{{- if .valueFrom }}{{ fail (printf "extraEnv: %s refers to the variable that it replaces: rename it" $name) }}{{ end -}}
{{- $replaced := .value | default "" | toString -}}
{{- $parts := list -}}
{{- range splitList "$$" $value }}{{ $parts = append $parts (replace $own $replaced .) }}{{ end -}}
{{- $_ := set $variable "value" (join "$$" $parts) -}}
{{- end -}}
{{- $isLater := false -}}
{{- $moves := false -}}
{{- $user := "" -}}
{{- range $names -}}
{{- if and $isLater (contains (printf "$(%s)" .) (replace "$$" "" $value)) }}{{ $moves = true }}{{ end -}}
{{- if and $isLater (contains $own (replace "$$" "" (toString (get $byName .).value))) }}{{ $user = . }}{{ end -}}
{{- if eq . $name }}{{ $isLater = true }}{{ end -}}
{{- end -}}
{{- if and $moves $user }}{{ fail (printf "extraEnv: %s refers to %s, so list it after that" $user $name) }}{{ end -}}
{{- if $moves }}{{ $names = without $names $name }}{{ end -}}
{{- end -}}
{{- if not (has $name $names) }}{{ $names = append $names $name }}{{ end -}}
{{- $_ := set $byName $name $variable -}}
{{- end -}}
{{- $variables := list -}}
{{- range $names }}{{ $variables = append $variables (get $byName .) }}{{ end -}}
{{- toYaml $variables -}}
{{- end -}}

{{/* The election timeout that extraArgs or extraEnv sets, rounded up to seconds. */}}
{{- define "keelson.electionSeconds" -}}
{{- $timeout := "" -}}
{{- range .Values.extraEnv -}}
{{- if has .name (list "ETCD_ELECTION_TIMEOUT" "KEELSON_ELECTION_TIMEOUT") }}{{ $timeout = toString .value }}{{ end -}}
{{- end -}}
{{- range .Values.extraArgs -}}
{{- if hasPrefix "--election-timeout=" . }}{{ $timeout = trimPrefix "--election-timeout=" . }}{{ end -}}
{{- end -}}
{{- /* Helm parses a duration only to add it to a date. A plain number is in milliseconds. */ -}}
{{- $epoch := toDate "2006Z07" "1970Z" -}}
{{- $epoch | dateModify (regexReplaceAll "[0-9]$" $timeout "${0}ms") | dateModify "999ms" | unixEpoch | max 1 -}}
{{- end -}}
