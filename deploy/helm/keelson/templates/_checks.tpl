{{/* Values that contradict each other. */}}
{{- define "keelson.checkValues" -}}
{{- $replicas := include "keelson.replicas" . | int -}}
{{- if and (gt $replicas 0) (lt $replicas (int .Values.size)) -}}
  {{- fail "replicas must not be less than size, except for 0. To change the number of members, set size, and set replicas to the same number or leave it unset." -}}
{{- end -}}
{{- if and (gt $replicas 0) (.Values.offline | default dict).args -}}
  {{- fail "offline.args needs replicas=0." -}}
{{- end -}}
{{- if and .Values.insecure (or .Values.existingSecret .Values.extraNames .Values.publishCa .Values.guestRole .Values.auth.users .Values.auth.roles .Values.auth.passwordsSecret) -}}
  {{- fail "insecure=true turns off TLS and authentication, so it excludes existingSecret, extraNames, publishCa, guestRole and auth." -}}
{{- end -}}
{{- if and (not .Values.backup.url) (or .Values.backup.restoreIfEmpty .Values.backup.verifySchedule) -}}
  {{- fail "backup.restoreIfEmpty and backup.verifySchedule need backup.url." -}}
{{- end -}}
{{- if and (not .Values.backup.url) (not .Values.backup.restoreFrom) (or .Values.backup.keySecret .Values.backup.credentialsSecret) -}}
  {{- fail "backup.keySecret and backup.credentialsSecret need backup.url or backup.restoreFrom." -}}
{{- end -}}
{{- if and .Values.backup.restoreFrom (eq .Values.backup.restoreFrom .Values.backup.url) -}}
  {{- fail "backup.restoreFrom is only read, so it must differ from backup.url. To restore this cluster's own backup, set backup.restoreIfEmpty." -}}
{{- end -}}
{{- range .Values.auth.users -}}
  {{- if and (get . "password-file") (not $.Values.auth.passwordsSecret) -}}
    {{- fail (printf "The password-file of user %s needs auth.passwordsSecret." .name) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Values that an upgrade cannot change. */}}
{{- define "keelson.checkFixed" -}}
{{- $name := include "keelson.name" . -}}
{{- with $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
  {{- $wasInsecure := eq (dig "metadata" "annotations" "keelson/insecure" "" $live) "true" -}}
  {{- if ne $wasInsecure ($.Values.insecure | default false) -}}
    {{- fail "insecure cannot change: the members' peer URLs would no longer work. Install a new release, and copy the data with `keelson export` and `keelson import`." -}}
  {{- end -}}
  {{- $was := dig "metadata" "annotations" "keelson/volume-size" $.Values.persistence.size $live -}}
  {{- $stored := (first $live.spec.volumeClaimTemplates).spec.resources.requests.storage -}}
  {{- if not (has $.Values.persistence.size (list $was $stored)) -}}
    {{- fail (printf "A StatefulSet's volume size cannot change. 1: raise the size of each PersistentVolumeClaim data-%s-N. 2: kubectl delete statefulset %s --cascade=orphan, which keeps the pods running. 3: repeat this upgrade." $name $name) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/*
Refuses an upgrade that would cost the running cluster its quorum. A pod that is deleted stays a voter until the others
have read the new size and removed it, so the pods that stay must be a quorum of the old cluster, and none of them may
restart meanwhile. Without a cluster to read, only the pre-upgrade Job protects the quorum.

Renders the Unix time at which voters' pods were last deleted, or nothing.
*/}}
{{- define "keelson.checkUpgrade" -}}
{{- $name := include "keelson.name" . -}}
{{- with $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
  {{- /* The kubelet updates a ConfigMap's files within about 90 seconds by default. */ -}}
  {{- $settlingSeconds := 180 -}}
  {{- $size := int $.Values.size -}}
  {{- $replicas := include "keelson.replicas" $ | int -}}
  {{- $oldReplicas := int $live.spec.replicas -}}
  {{- $oldSize := lookup "v1" "ConfigMap" $.Release.Namespace $name | dig "data" "cluster-size" $oldReplicas | int -}}
  {{- $shrunkAt := dig "metadata" "annotations" "keelson/shrunk-at" "" $live -}}
  {{- $now := now | unixEpoch -}}

  {{- /* A pod beyond the old size is ready only until the cluster has removed it. */ -}}
  {{- $voters := $oldSize -}}
  {{- $staying := 0 -}}
  {{- /* An update replaces pods from the highest down, and waits for each. So it overlooks only those below a ready one. */ -}}
  {{- $unready := list -}}
  {{- $overlooked := list -}}
  {{- range $ordinal := until $oldReplicas -}}
    {{- $pod := printf "%s-%d" $name $ordinal -}}
    {{- $isReady := false -}}
    {{- range lookup "v1" "Pod" $.Release.Namespace $pod | dig "status" "conditions" list -}}
      {{- if and (eq .type "Ready") (eq .status "True") }}{{ $isReady = true }}{{ end -}}
    {{- end -}}
    {{- if $isReady -}}
      {{- if lt $ordinal $replicas }}{{ $staying = add1 $staying }}{{ end -}}
      {{- if ge $ordinal $oldSize }}{{ $voters = add1 $voters }}{{ end -}}
      {{- $overlooked = $unready -}}
    {{- else -}}
      {{- $unready = append $unready $pod -}}
    {{- end -}}
  {{- end -}}

  {{- $isStopping := eq $replicas 0 -}}
  {{- if and (or $isStopping (eq $oldReplicas 0)) (lt $size $oldSize) -}}
    {{- fail (printf "A stopped cluster cannot shrink. Keep size=%d until it runs again." $oldSize) -}}
  {{- end -}}
  {{- if and (lt $replicas $oldReplicas) (gt $voters $replicas) (not $isStopping) -}}
    {{- $quorum := div $voters 2 | add1 -}}
    {{- if lt $staying $quorum -}}
      {{- fail (printf "Going from %d to %d pods now would lose the quorum: %d of %d voters are needed, and %d ready would remain. Shrink in stages. 1: upgrade with size=%d and replicas=%d. 2: wait until the pods from %s-%d on are no longer ready, because the cluster has removed them. 3: upgrade with size=%d and replicas=%d." $oldReplicas $replicas $quorum $voters $staying $size $oldReplicas $name $size $size $size) -}}
    {{- end -}}
    {{- $shrunkAt = $now -}}
  {{- end -}}

  {{- if include "keelson.restartsPods" $ -}}
    {{- if and $overlooked (ge (len $overlooked) (div (sub $voters 1) 2)) -}}
      {{- fail (printf "This upgrade would restart a pod that the quorum needs. Not ready: %s. Wait, or if this upgrade is the repair, do it in stages. 1: upgrade with updateStrategy=OnDelete. 2: delete the pods that are not ready, and wait for their replacements. 3: upgrade with updateStrategy=RollingUpdate." (join ", " $overlooked)) -}}
    {{- end -}}
    {{- if or (gt $voters $size) (gt $replicas $size) -}}
      {{- fail "This upgrade restarts the pods while the cluster shrinks, which could lose the quorum. Do it in stages. 1: change only size and replicas, until replicas is unset. 2: make the other changes." -}}
    {{- end -}}
    {{- $left := sub (add (int $shrunkAt) $settlingSeconds) (int $now) -}}
    {{- if gt $left 0 -}}
      {{- fail (printf "This upgrade restarts the pods, and the members that were just deleted may still count as voters. Try again in %d seconds." $left) -}}
    {{- end -}}
  {{- end -}}
  {{- $shrunkAt -}}
{{- end -}}
{{- end -}}
