{{/* Values that contradict each other. */}}
{{- define "keelson.checkValues" -}}
{{- if lt (include "keelson.replicas" . | int) (int .Values.size) -}}
  {{- fail "replicas must not be less than size. To change the number of members, set size and leave replicas unset." -}}
{{- end -}}
{{- if and (not .Values.backup.url) (or .Values.backup.restoreIfEmpty .Values.backup.keySecret .Values.backup.credentialsSecret) -}}
  {{- fail "backup.restoreIfEmpty, backup.keySecret and backup.credentialsSecret need backup.url." -}}
{{- end -}}
{{- range .Values.auth.users -}}
  {{- if and (get . "password-file") (not $.Values.auth.passwordsSecret) -}}
    {{- fail (printf "The password-file of user %s needs auth.passwordsSecret." .name) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/*
Refuses an upgrade that would cost the running cluster its quorum. A pod that is deleted stays a voter until the others
have read the new size and removed it, so the pods that stay must be a quorum of the old cluster, and none of them may
restart meanwhile.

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
  {{- range $ordinal := until $oldReplicas -}}
    {{- range lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $ordinal) | dig "status" "conditions" list -}}
      {{- if and (eq .type "Ready") (eq .status "True") -}}
        {{- if lt $ordinal $replicas }}{{ $staying = add1 $staying }}{{ end -}}
        {{- if ge $ordinal $oldSize }}{{ $voters = add1 $voters }}{{ end -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}

  {{- if and (lt $replicas $oldReplicas) (gt $voters $replicas) -}}
    {{- $quorum := div $voters 2 | add1 -}}
    {{- if lt $staying $quorum -}}
      {{- fail (printf "Going from %d to %d pods now would lose the quorum: %d of %d voters are needed, and %d ready would remain. Shrink in stages. 1: upgrade with size=%d and replicas=%d. 2: wait until the pods from %s-%d on are no longer ready, because the cluster has removed them. 3: upgrade with size=%d and replicas=null." $oldReplicas $replicas $quorum $voters $staying $size $oldReplicas $name $size $size) -}}
    {{- end -}}
    {{- $shrunkAt = $now -}}
  {{- end -}}

  {{- if ne (dig "metadata" "annotations" "keelson/pod-checksum" "" $live) (include "keelson.podChecksum" $) -}}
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
