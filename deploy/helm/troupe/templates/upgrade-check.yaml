{{- /* Maintenance is for a cluster that is not healthy, so no check stands in its way. */}}
{{- if ne .Values.mode "maintenance" -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "troupe.metadata" (list . "-check") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      {{- include "troupe.podMetadata" (list . "-check") | nindent 6 }}
    spec:
      restartPolicy: Never
      {{- /* Kubernetes would expand $(NAME), and turn $$ into $. */}}
      {{- $script := .Files.Get "files/upgrade-check.sh" | replace "$" "$$" }}
      {{- $command := list "bash" "-c" $script "upgrade-check" .Release.Name (toString .Values.replicas) .Values.healthTimeout }}
      {{- $pod := dict "root" . "name" "check" "storage" false "resources" .Values.cli.resources "command" (toJson $command) }}
      {{- /* The last endpoint answers in the upgrade that ends a restore. */}}
      {{- $restoring := printf "%s-0.%s:%s" .Release.Name (include "troupe.peers" .) (include "troupe.restorePort" .) }}
      {{- $_ := set $pod "endpoints" (append (include "troupe.endpoints" . | splitList ",") $restoring | uniq | join ",") }}
      {{- include "troupe.adminPod" $pod | nindent 6 }}
{{- end }}
