# An example that keeps a week of archives on a volume. It needs Kubernetes 1.29 or later for podReplacementPolicy.
# To install it, uncomment it in kustomization.yaml, and run:
#   kubectl create secret generic troupe-admin -n troupe --from-file=certs/{ca.crt,admin.crt,admin.key}
#   kubectl apply -n troupe -f deploy/kubernetes/backup-volume.yaml
#   kubectl apply -k deploy/kubernetes
apiVersion: batch/v1
kind: CronJob
metadata:
  name: troupe-backup
  labels:
    app.kubernetes.io/name: troupe-backup
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # By default, a new pod starts while the old one is terminating, and both would write next.tmp.
      podReplacementPolicy: Failed
      activeDeadlineSeconds: 43200
      template:
        metadata:
          labels:
            # With the name troupe, the services and the disruption budget would take this pod for a node.
            app.kubernetes.io/name: troupe-backup
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: backup
              # kustomization.yaml replaces this with the full name, so never apply this file alone.
              image: troupe
              workingDir: /backups
              # Without pipefail, a failed backup would count as a success. Add encryption or an upload to the pipe.
              command: [bash, -euo, pipefail, -c]
              args:
                - |
                  umask 077
                  troupe backup - | gzip >next.tmp
                  sync next.tmp
                  mv next.tmp "troupe-$(date -u +%Y%m%dT%H%M%SZ).tar.gz"
                  find . -maxdepth 1 -name 'troupe-*.tar.gz' -mtime +6 -delete
              env:
                - name: POD_NAMESPACE
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.namespace
                - name: TROUPE_ENDPOINT
                  value: troupe.$(POD_NAMESPACE).svc:7101
                - name: TROUPE_TLS_CA
                  value: /etc/troupe/tls/ca.crt
                - name: TROUPE_TLS_CERT
                  value: /etc/troupe/tls/admin.crt
                - name: TROUPE_TLS_KEY
                  value: /etc/troupe/tls/admin.key
              resources:
                requests:
                  cpu: 500m
                  memory: 256Mi
                limits:
                  memory: 256Mi
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - name: backups
                  mountPath: /backups
                # It holds the keys of up to three shards.
                - name: scratch
                  mountPath: /tmp
                - name: tls
                  mountPath: /etc/troupe/tls
                  readOnly: true
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: troupe-backup
            - name: scratch
              emptyDir: {}
            - name: tls
              secret:
                secretName: troupe-admin
                defaultMode: 0440
