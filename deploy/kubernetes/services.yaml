# Gives each pod its DNS name. The pods must find each other before they can become ready.
apiVersion: v1
kind: Service
metadata:
  name: troupe-peers
  labels:
    app.kubernetes.io/name: troupe
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: troupe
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
  name: troupe
  labels:
    app.kubernetes.io/name: troupe
spec:
  selector:
    app.kubernetes.io/name: troupe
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
