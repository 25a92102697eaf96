# docs/operating/deployment.md says how to create the secret troupe-tls, and how to scale and upgrade.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: troupe
# namespace.yaml is applied separately, so that `kubectl delete -k` does not delete the volumes with the namespace.
resources:
  - services.yaml
  - statefulset.yaml
  - disruption-budget.yaml
  # For daily backups; see docs/operating/backup.md.
  # - backup-cronjob.yaml
images:
  # Name a release's image here, or your build of deploy/Dockerfile. Without a registry, a name could be a stranger's.
  - name: troupe
    newName: registry.example.com/troupe
    newTag: 0.8.0-dev
