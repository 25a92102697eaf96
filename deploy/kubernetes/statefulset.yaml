apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: troupe
  labels:
    app.kubernetes.io/name: troupe
spec:
  # Run `troupe decommission` before you lower this.
  replicas: 3
  serviceName: troupe-peers
  # No pod becomes ready until the first three are running.
  podManagementPolicy: Parallel
  # RollingUpdate would stop a pod while another is down or catching up, whatever the disruption budget says, and shards
  # would lose their quorum. After a change of the template, run rolling-restart.sh.
  updateStrategy:
    type: OnDelete
    # This removes the default from a StatefulSet that was created with RollingUpdate.
    rollingUpdate: null
  # rolling-restart.sh waits this long after each pod, so that clients learn its new address.
  minReadySeconds: 30
  selector:
    matchLabels:
      app.kubernetes.io/name: troupe
  template:
    metadata:
      labels:
        app.kubernetes.io/name: troupe
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: troupe
      topologySpreadConstraints:
        # DoNotSchedule would keep the pods off clusters whose nodes have no zone label.
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: troupe
      containers:
        - name: troupe
          # kustomization.yaml replaces this with the full name, so apply the directory with -k, never this file alone.
          image: troupe
          args:
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/troupe
            - --listen=0.0.0.0:7101
            - --advertise=$(POD_NAME).$(PEERS):7101
            # This stays the same at any size: later pods join the cluster that the first three have created.
            - --join=troupe-0.$(PEERS):7101,troupe-1.$(PEERS):7101,troupe-2.$(PEERS):7101
            # Remove this once the cluster has formed, or three empty volumes would create another cluster.
            - --bootstrap-expect=3
            - --http=0.0.0.0:7301
            - --metrics-listen=0.0.0.0:7401
            - --etcd-listen=0.0.0.0:2379
            - --stop-timeout=30s
            - --log-format=json
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: PEERS
              value: troupe-peers.$(POD_NAMESPACE).svc
            # Kubernetes copies this label from the node since 1.35. Without it, the Troupe node has no zone.
            - name: TROUPE_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: TROUPE_TLS_CA
              value: /etc/troupe/tls/ca.crt
            - name: TROUPE_TLS_CERT
              value: /etc/troupe/tls/$(POD_NAME).crt
            - name: TROUPE_TLS_KEY
              value: /etc/troupe/tls/$(POD_NAME).key
          ports:
            - name: grpc
              containerPort: 7101
            - name: https
              containerPort: 7301
            - name: metrics
              containerPort: 7401
            - name: etcd
              containerPort: 2379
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
          # Frequent, so that clients stop reaching a failed node well within the TTL of their locks.
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 1
            timeoutSeconds: 1
          # The node sizes its threads and memory budgets by these limits.
          resources:
            requests:
              cpu: "1"
              memory: 2Gi
            limits:
              cpu: "2"
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/troupe
            # No subPath, so that renewed certificates reach the running node.
            - name: tls
              mountPath: /etc/troupe/tls
              readOnly: true
      volumes:
        - name: tls
          secret:
            secretName: troupe-tls
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
