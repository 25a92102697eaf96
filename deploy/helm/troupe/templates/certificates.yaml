{{- if .Values.tls.certManager }}
{{- $name := .Release.Name -}}
# The cluster has a CA of its own, because anyone with a server certificate from that CA can join the cluster.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "troupe.metadata" (list . "-self-signed") | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "troupe.metadata" (list . "-ca") | nindent 2 }}
spec:
  secretName: {{ $name }}-ca
  issuerRef:
    name: {{ $name }}-self-signed
  isCA: true
  commonName: {{ $name }} CA
  duration: 87600h
  # With a new key, a renewed CA would not verify the certificates that are in use.
  privateKey:
    algorithm: ECDSA
    rotationPolicy: Never
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "troupe.metadata" (list . "-ca") | nindent 2 }}
spec:
  ca:
    secretName: {{ $name }}-ca
---
# All nodes share this certificate, so it has no common name, and lists their names.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "troupe.metadata" (list . "-tls") | nindent 2 }}
spec:
  secretName: {{ $name }}-tls
  issuerRef:
    name: {{ $name }}-ca
  duration: 8760h
  privateKey:
    algorithm: ECDSA
  usages: [digital signature, server auth, client auth]
  dnsNames:
    {{- /* With spare names, a new pod need not wait for a new certificate. */}}
    {{- range until (max 16 .Values.replicas | int) }}
    - {{ $name }}-{{ . }}
    {{- end }}
    {{- range list "" (print "." .Values.tls.clusterDomain) }}
    - "*.{{ include "troupe.peers" $ }}{{ . }}"
    - {{ $name }}.{{ $.Release.Namespace }}.svc{{ . }}
    {{- end }}
    - localhost
  # For `kubectl port-forward`.
  ipAddresses: [127.0.0.1, "::1"]
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "troupe.metadata" (list . "-admin") | nindent 2 }}
spec:
  secretName: {{ $name }}-admin
  issuerRef:
    name: {{ $name }}-ca
  commonName: admin
  duration: 8760h
  privateKey:
    algorithm: ECDSA
  usages: [digital signature, client auth]
{{- end }}
