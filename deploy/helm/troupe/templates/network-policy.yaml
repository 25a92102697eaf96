{{- if .Values.networkPolicy.enabled }}
{{- $name := .Release.Name -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "troupe.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "troupe.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchExpressions:
              - key: app.kubernetes.io/name
                operator: In
                values: [{{ quote $name }}, {{ $name }}-cli, {{ $name }}-backup, {{ $name }}-check]
      ports:
        - port: 7101
        - port: {{ include "troupe.restorePort" . }}
    - ports:
        - port: 7101
        - port: 7301
        - port: 2379
      {{- with .Values.networkPolicy.clients }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- with .Values.networkPolicy.metrics }}
    - ports:
        - port: 7401
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
