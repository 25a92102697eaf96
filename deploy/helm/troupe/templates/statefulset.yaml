{{- $serving := eq .Values.mode "serve" }}
{{- $maintenance := eq .Values.mode "maintenance" }}
{{- $port := include "troupe.port" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "troupe.metadata" (list . "") | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ .Release.Name }}-peers
  # No pod becomes ready until the first three are running.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ .Values.updateStrategy }}
    {{- if eq .Values.updateStrategy "RollingUpdate" }}
    # Without this, a pod that is deleted during an update can come back with the earlier template.
    rollingUpdate:
      partition: 0
    {{- end }}
  minReadySeconds: {{ $maintenance | ternary 0 .Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "troupe.selector" . | nindent 6 }}
  template:
    metadata:
      {{- include "troupe.podMetadata" (list . "") | nindent 6 }}
    spec:
      {{- include "troupe.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 45
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity:
          {{- toYaml . | nindent 10 }}
        {{- end }}
        podAntiAffinity:
          {{- if eq .Values.spread.machines "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "troupe.selector" . | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "troupe.selector" . | nindent 20 }}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels:
              {{- include "troupe.selector" . | nindent 14 }}
      containers:
        - name: troupe
          {{- include "troupe.container" . | nindent 10 }}
          {{- if $maintenance }}
          command: {{ include "troupe.idle" . }}
          {{- else }}
          args:
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/troupe
            - --listen=[::]:{{ $port }}
            - --advertise=$(POD_NAME).{{ include "troupe.peers" . }}:{{ $port }}
            - --join={{ include "troupe.seeds" . }}
            {{- if .Values.bootstrap }}
            - --bootstrap-expect=3
            {{- end }}
            {{- if $serving }}
            - --http=[::]:7301
            - --etcd-listen=[::]:2379
            {{- end }}
            - --metrics-listen=[::]:7401
            - --stop-timeout=30s
            - --log-format=json
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          # The Service for clients leads only to pods that have ports with the names grpc, https and etcd.
          ports:
            {{- if $serving }}
            - name: grpc
              containerPort: 7101
            - name: https
              containerPort: 7301
            - name: etcd
              containerPort: 2379
            {{- end }}
            - name: metrics
              containerPort: 7401
          startupProbe:
            httpGet:
              path: /livez
              port: metrics
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet:
              path: /livez
              port: metrics
            timeoutSeconds: 5
            failureThreshold: 6
          # A drain or an update stops the next pod once this one is ready, so the probe waits for the pod's replicas.
          # It is frequent, so that clients stop reaching a failed node well within the TTL of their locks.
          readinessProbe:
            httpGet:
              path: /readyz?synced
              port: metrics
            periodSeconds: 1
            timeoutSeconds: 1
          {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # Kubernetes copies this label from the machine since 1.35. Without it, the node has no zone.
            - name: TROUPE_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            {{- include "troupe.tlsEnv" (list . "$(POD_NAME)") | nindent 12 }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /var/lib/troupe
            # No subPath, so that renewed certificates reach the running node.
            - name: tls
              mountPath: /etc/troupe/tls
              readOnly: true
            {{- if $maintenance }}
            - name: scratch
              mountPath: /tmp
            {{- end }}
      volumes:
        - name: tls
          secret:
            secretName: {{ .Values.tls.existingSecret | default (print .Release.Name "-tls") | quote }}
            defaultMode: 0440
        {{- if $maintenance }}
        - name: scratch
          emptyDir: {}
        {{- end }}
  # Kubernetes refuses any change here, even a new label.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
