# Gives each pod its DNS name. The pods must find each other before they can become ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "troupe.metadata" (list . "-peers") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  ipFamilyPolicy: PreferDualStack
  selector:
    {{- include "troupe.selector" . | nindent 4 }}
  ports:
    - name: grpc
      port: 7101
      targetPort: grpc
    - name: metrics
      port: 7401
      targetPort: metrics
    - name: etcd
      port: 2379
      targetPort: etcd
---
# For clients. It leads only to ready pods.
apiVersion: v1
kind: Service
metadata:
  {{- include "troupe.metadata" (list . "") | nindent 2 }}
spec:
  ipFamilyPolicy: PreferDualStack
  selector:
    {{- include "troupe.selector" . | nindent 4 }}
  ports:
    - name: grpc
      port: 7101
      targetPort: grpc
    - name: https
      port: 7301
      targetPort: https
    - name: etcd
      port: 2379
      targetPort: etcd
{{- if .Values.seedServices }}
{{- range $ordinal := until 3 }}
---
# For --join. Unlike a pod's address, that of a Service never changes, so no DNS cache can have an old one.
apiVersion: v1
kind: Service
metadata:
  {{- include "troupe.metadata" (list $ (printf "-seed-%d" $ordinal)) | nindent 2 }}
spec:
  publishNotReadyAddresses: true
  selector:
    {{- include "troupe.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $.Release.Name }}-{{ $ordinal }}
  ports:
    - name: grpc
      port: 7101
    - name: restore
      port: {{ include "troupe.restorePort" $ }}
{{- end }}
{{- end }}
