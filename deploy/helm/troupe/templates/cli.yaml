# For `kubectl exec`. The nodes' pods have only the certificates of nodes, which are no users.
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "troupe.metadata" (list . "-cli") | nindent 2 }}
spec:
  replicas: 1
  # With two pods, `kubectl exec` could choose the one that is about to stop.
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ .Release.Name }}-cli
  template:
    metadata:
      {{- include "troupe.podMetadata" (list . "-cli") | nindent 6 }}
    spec:
      {{- $pod := dict "root" . "name" "cli" "storage" true "resources" .Values.cli.resources }}
      {{- $_ := set $pod "command" (include "troupe.idle" .) }}
      {{- $_ := set $pod "endpoints" (include "troupe.endpoints" .) }}
      {{- include "troupe.adminPod" $pod | nindent 6 }}
