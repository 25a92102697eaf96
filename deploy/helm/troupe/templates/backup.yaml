{{- /* In the other modes the cluster is about to get a new ID, and an empty cluster must not become a restore point. */}}
{{- if and .Values.backup.destination (eq .Values.mode "serve") }}
{{- $backup := .Values.backup -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "troupe.metadata" (list . "-backup") | nindent 2 }}
spec:
  replicas: 1
  strategy:
    type: Recreate
  # A backup that is refused exits at once, which `helm --wait` must not take for a success.
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ .Release.Name }}-backup
  template:
    metadata:
      {{- include "troupe.podMetadata" (list . "-backup") | nindent 6 }}
    spec:
      {{- $command := list "troupe" "backup" $backup.destination (print "--every=" $backup.every) (print "--keep=" $backup.keep) }}
      {{- $pod := dict "root" . "name" "backup" "storage" true "resources" $backup.resources "command" (toJson $command) }}
      {{- $_ := set $pod "endpoints" (include "troupe.endpoints" .) }}
      {{- include "troupe.adminPod" $pod | nindent 6 }}
{{- end }}
