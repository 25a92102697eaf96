{{/*
All objects are named after the release. A release named troupe has the names, the selector and the volume claims of the
manifests of release 0.7, which lets it take over their cluster.
*/}}

{{/* Takes the root context and a suffix. Only the nodes' pods have no suffix, so no Service selects the others. */}}
{{- define "troupe.labels" -}}
{{- $root := index . 0 -}}
app.kubernetes.io/name: {{ print $root.Release.Name (index . 1) | quote }}
app.kubernetes.io/instance: {{ $root.Release.Name | quote }}
app.kubernetes.io/part-of: troupe
{{- end }}

{{/* Takes the same arguments as troupe.labels. */}}
{{- define "troupe.metadata" -}}
{{- $root := index . 0 -}}
name: {{ print $root.Release.Name (index . 1) | quote }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "troupe.labels" . | nindent 2 }}
{{- end }}

{{/* Takes the same arguments as troupe.labels. */}}
{{- define "troupe.podMetadata" -}}
{{- $values := (index . 0).Values -}}
labels:
  {{- include "troupe.labels" . | nindent 2 }}
  {{- with $values.podLabels }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- $annotations := deepCopy $values.podAnnotations }}
{{- if index . 1 }}
{{- /* An autoscaler would otherwise keep the machine of a pod with an emptyDir. */}}
{{- $_ := set $annotations "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" "scratch" }}
{{- end }}
{{- with $annotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "troupe.selector" -}}
app.kubernetes.io/name: {{ .Release.Name | quote }}
{{- end }}

{{- define "troupe.peers" -}}
{{ .Release.Name }}-peers.{{ .Release.Namespace }}.svc
{{- end }}

{{/*
For a restore, the nodes move to a port that no client knows. Emptying the Service would not stop the clients that use
the pods' names, and not every network enforces a NetworkPolicy.
*/}}
{{- define "troupe.restorePort" -}}7102{{- end }}

{{- define "troupe.port" -}}
{{ eq .Values.mode "restore" | ternary (include "troupe.restorePort" .) "7101" }}
{{- end }}

{{/* The addresses of the first three pods. They are the same at any size, so scaling restarts no pod. */}}
{{- define "troupe.firstPods" -}}
{{- range $ordinal := until 3 -}}
{{ if $ordinal }},{{ end }}{{ $.Release.Name }}-{{ $ordinal }}.{{ include "troupe.peers" $ }}:{{ include "troupe.port" $ }}
{{- end }}
{{- end }}

{{- define "troupe.seeds" -}}
{{- if .Values.seedServices }}
{{- range $ordinal := until 3 -}}
{{ if $ordinal }},{{ end }}{{ $.Release.Name }}-seed-{{ $ordinal }}.{{ $.Release.Namespace }}.svc:{{ include "troupe.port" $ }}
{{- end }}
{{- else }}
{{- include "troupe.firstPods" . }}
{{- end }}
{{- end }}

{{/* The pods' names also reach a pod that is not ready. The Service also works while DNS has their old addresses. */}}
{{- define "troupe.endpoints" -}}
{{ include "troupe.firstPods" . }}
{{- if eq .Values.mode "serve" }},{{ .Release.Name }}.{{ .Release.Namespace }}.svc:7101{{ end }}
{{- end }}

{{/* The name of a certificate's files without their extension. Takes the root context and the certificate's owner. */}}
{{- define "troupe.certificate" -}}
{{- $tls := (index . 0).Values.tls -}}
/etc/troupe/tls/{{ or $tls.certManager $tls.shared | ternary "tls" (index . 1) }}
{{- end }}

{{- define "troupe.tlsEnv" -}}
- name: TROUPE_TLS_CA
  value: /etc/troupe/tls/ca.crt
- name: TROUPE_TLS_CERT
  value: {{ include "troupe.certificate" . }}.crt
- name: TROUPE_TLS_KEY
  value: {{ include "troupe.certificate" . }}.key
{{- end }}

{{/* What the specs of all pods have in common. It meets the pod security level "restricted". */}}
{{- define "troupe.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "troupe.container" -}}
image: {{ print .Values.image.repository ":" (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/* A plain sleep, as the container's first process, would ignore SIGTERM. */}}
{{- define "troupe.idle" -}}
[bash, -c, "trap 'exit 0' TERM; sleep infinity & wait"]
{{- end }}

{{/*
The spec of a pod that runs the CLI as the user admin. Takes a dict with root, name, command (as YAML), endpoints,
resources, and storage, which says whether the pod gets the access to the backups.
*/}}
{{- define "troupe.adminPod" -}}
{{- $values := .root.Values -}}
{{ include "troupe.pod" .root }}
{{- if and .storage $values.backup.serviceAccountName }}
serviceAccountName: {{ quote $values.backup.serviceAccountName }}
{{- end }}
{{- with $values.nodeAffinity }}
affinity:
  nodeAffinity:
    {{- toYaml . | nindent 4 }}
{{- end }}
containers:
  - name: {{ .name }}
    {{- include "troupe.container" .root | nindent 4 }}
    command: {{ .command }}
    workingDir: /tmp
    env:
      - name: HOME
        value: /tmp
      - name: TROUPE_ENDPOINT
        value: {{ quote .endpoints }}
      {{- include "troupe.tlsEnv" (list .root "admin") | nindent 6 }}
    {{- if and .storage $values.backup.existingSecret }}
    envFrom:
      - secretRef:
          name: {{ quote $values.backup.existingSecret }}
    {{- end }}
    resources:
      {{- toYaml .resources | nindent 6 }}
    volumeMounts:
      - name: scratch
        mountPath: /tmp
      - name: tls
        mountPath: /etc/troupe/tls
        readOnly: true
volumes:
  - name: scratch
    emptyDir: {}
  - name: tls
    secret:
      secretName: {{ $values.tls.adminSecret | default (print .root.Release.Name "-admin") | quote }}
      defaultMode: 0440
{{- end }}
