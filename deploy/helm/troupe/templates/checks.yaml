{{- /* The rules that values.schema.json cannot express, or cannot explain. This file renders no object. */ -}}

{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$" .Release.Name) }}
{{- fail (printf "the release name %q must begin with a letter, and have at most 40 of a-z, 0-9 and -" .Release.Name) }}
{{- end }}

{{- $registry := "(localhost(:[0-9]+)?|[-A-Za-z0-9]+(\\.[-A-Za-z0-9]+)+(:[0-9]+)?|[-A-Za-z0-9]+:[0-9]+)" }}
{{- if not (regexMatch (printf "^%s(/[-._a-z0-9]+)+$" $registry) .Values.image.repository) }}
{{- fail (printf "image.repository is %q, but must be the image's full name with its registry and without a tag, such as registry.example.com/troupe" .Values.image.repository) }}
{{- end }}

{{- if regexMatch "^v?0\\.[0-7]\\." (toString .Values.image.tag) }}
{{- fail (printf "image.tag is %s, but the chart needs release 0.8 or later" .Values.image.tag) }}
{{- end }}

{{- /* No Job checks an installation, which may take over running pods or find the volumes of an earlier release. */}}
{{- if .Release.IsInstall }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "spec" "replicas" 0 | int }}
{{- if gt $running (int .Values.replicas) }}
{{- fail (printf "replicas is %v, but must be at least the %d of the running StatefulSet" .Values.replicas $running) }}
{{- end }}
{{- $claim := printf "data-%s-%v" .Release.Name .Values.replicas }}
{{- if lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim }}
{{- fail (printf "replicas is %v, which leaves out the volume %s. Raise replicas, or delete that claim if its pod was decommissioned." .Values.replicas $claim) }}
{{- end }}
{{- end }}

{{- with .Values.tls }}
{{- if not (or .certManager .existingSecret) }}
{{- fail (printf `Troupe needs certificates: set tls.certManager or tls.existingSecret.

If cert-manager is installed, pass --set tls.certManager=true.

Otherwise run these commands, and pass --set tls.existingSecret=%[1]s-tls. The script is in the chart's folder scripts/.

  troupe certs certs %[1]s-0 %[1]s-1 %[1]s-2 --host={'{name}.%[1]s-peers',%[1]s}.%[2]s.svc{,.cluster.local}
  kubectl create namespace %[2]s
  tls-secret.sh certs %[1]s | kubectl apply --server-side -n %[2]s -f -` $.Release.Name $.Release.Namespace) }}
{{- end }}
{{- if and .certManager (or .existingSecret .adminSecret) }}
{{- fail "tls.certManager creates the secrets, so set neither tls.existingSecret nor tls.adminSecret with it" }}
{{- end }}
{{- $secret := and .certManager (lookup "v1" "Secret" $.Release.Namespace (print $.Release.Name "-tls")) }}
{{- if and $secret (ne (dig "metadata" "annotations" "cert-manager.io/issuer-name" "" $secret) (print $.Release.Name "-ca")) }}
{{- fail (printf "tls.certManager would replace the secret %s-tls with one from a new CA, which no client trusts. Set tls.existingSecret instead." $.Release.Name) }}
{{- end }}
{{- end }}

{{- with .Values.backup.destination }}
{{- if not (regexMatch "^rclone:.+:.+" .) }}
{{- fail (printf "backup.destination is %q, but must have the form rclone:REMOTE:PATH, because a directory would be lost with its pod" .) }}
{{- end }}
{{- if regexMatch "^rclone::(local|memory)[,:]" . }}
{{- fail "backup.destination is in the backup's own pod, and would be lost with that" }}
{{- end }}
{{- if regexMatch "^rclone:[^/]*,\\w*(secret|key|pass|token)\\w*=" . }}
{{- fail "backup.destination has a credential, which would show in the Deployment and in logs. Put it into backup.existingSecret." }}
{{- end }}
{{- if not (or (hasPrefix "rclone::" .) $.Values.backup.existingSecret) }}
{{- fail "backup.existingSecret is empty, so nothing defines the remote that backup.destination names" }}
{{- end }}
{{- end }}

{{- $owned := list "name" "data-dir" "listen" "advertise" "join" "bootstrap-expect" "http" "metrics-listen" "etcd-listen" "stop-timeout" "log-format" "tls-ca" "tls-cert" "tls-key" }}
{{- range .Values.extraArgs }}
{{- $flag := splitList "=" . | first | trimPrefix "--" }}
{{- if has $flag $owned }}
{{- fail (printf "extraArgs has --%s, which the chart sets itself" $flag) }}
{{- end }}
{{- if eq . "--tls-mode=off" }}
{{- fail "extraArgs has --tls-mode=off, but the chart requires TLS" }}
{{- end }}
{{- end }}

{{- range .Values.extraEnv }}
{{- $flag := trimPrefix "TROUPE_" .name | lower | replace "_" "-" }}
{{- if or (has .name (list "POD_NAME" "TROUPE_ZONE")) (and (hasPrefix "TROUPE_" .name) (has $flag $owned)) }}
{{- fail (printf "extraEnv has %s, which the chart sets itself" .name) }}
{{- end }}
{{- if and (eq .name "TROUPE_TLS_MODE") (eq (toString .value) "off") }}
{{- fail "extraEnv has TROUPE_TLS_MODE=off, but the chart requires TLS" }}
{{- end }}
{{- end }}

{{- range $label, $_ := include "troupe.labels" (list . "") | fromYaml }}
{{- if hasKey $.Values.podLabels $label }}
{{- fail (printf "podLabels has %s, which the chart sets itself" $label) }}
{{- end }}
{{- end }}

{{- if and .Values.podMonitor.enabled .Values.networkPolicy.enabled (not .Values.networkPolicy.metrics) }}
{{- fail "networkPolicy.metrics is empty, so the policy would keep out the Prometheus of podMonitor.enabled" }}
{{- end }}
