{{- /* Takes the root context, the suffix of the Job's name, its hook, and the action for upgrade-check.sh. */}}
{{- define "troupe.check" }}
{{- $root := index . 0 }}
{{- $name := list $root (index . 1) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "troupe.metadata" $name | nindent 2 }}
  annotations:
    helm.sh/hook: {{ index . 2 }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      {{- include "troupe.podMetadata" $name | nindent 6 }}
    spec:
      restartPolicy: Never
      {{- /* Kubernetes would expand $(NAME), and turn $$ into $. */}}
      {{- $script := $root.Files.Get "files/upgrade-check.sh" | replace "$" "$$" }}
      {{- $values := $root.Values }}
      {{- $command := list "bash" "-c" $script "upgrade-check" (index . 3) $root.Release.Name (toString $values.replicas) $values.mode $values.healthTimeout }}
      {{- $pod := dict "root" $root "name" "check" "storage" false "resources" $values.cli.resources "command" (toJson $command) }}
      {{- /* The last endpoint answers in the upgrade that ends a restore. */}}
      {{- $restoring := printf "%s-0.%s:%s" $root.Release.Name (include "troupe.peers" $root) (include "troupe.restorePort" $root) }}
      {{- $_ := set $pod "endpoints" (append (include "troupe.endpoints" $root | splitList ",") $restoring | uniq | join ",") }}
      {{- include "troupe.adminPod" $pod | nindent 6 }}
{{- end }}

{{- /*
Maintenance is for a cluster that is not healthy, so no check stands in its way. A tool that only renders the chart would
run the Job before any pod exists.
*/}}
{{- if and .Release.IsUpgrade (ne .Values.mode "maintenance") }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "spec" "template" "spec" "containers" list }}
{{- $endsRestore := and (eq .Values.mode "serve") (contains (print ":" (include "troupe.restorePort" .)) (toJson $running)) }}
{{- include "troupe.check" (list . "-check" "pre-upgrade" ($endsRestore | ternary "end-restore" "upgrade")) }}
{{- end }}

{{- /* Helm keeps this Job with each revision, and runs that of the revision to which it goes back. */}}
{{- include "troupe.check" (list . "-rollback" "pre-rollback" "rollback") }}
