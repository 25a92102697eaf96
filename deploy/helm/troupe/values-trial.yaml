# For a trial on one machine, as with kind or minikube. All three replicas of the data are then on that machine.
spread:
  machines: preferred
storage:
  size: 1Gi
resources:
  requests:
    cpu: 100m
    memory: 256Mi
  limits:
    cpu: "2"
    memory: 512Mi
