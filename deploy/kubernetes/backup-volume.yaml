# For backup-cronjob.yaml. It is applied separately, so that `kubectl delete -k` does not delete the backups.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: troupe-backup
  labels:
    app.kubernetes.io/name: troupe-backup
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 100Gi
