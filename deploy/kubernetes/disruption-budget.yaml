# With three replicas of each shard, one node may be down, however many there are.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: troupe
  labels:
    app.kubernetes.io/name: troupe
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: troupe
