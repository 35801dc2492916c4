# A nightly backup of the cluster in kubernetes.yaml; see docs/operations/backup.md. Create its certificate first,
# and as an administrator, let it read all keys:
#   kv_client cert client backup
#   kv_client access grant user:backup read ''
#   kubectl create secret generic sundial-backup-certs --from-file=certs/backup
# A second job needs a volume of its own, and a name that starts with "sundial-backup", which the alert rules look for.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: sundial-backups
spec:
  accessModes: [ReadWriteOnce]
  # The volume needs space for one more backup than --keep. After a restore, the old cluster's backups stay in addition.
  resources: { requests: { storage: 64Gi } }
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: sundial-backup
spec:
  schedule: "15 4 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A job that is stuck, for example on a missing volume, would otherwise block all later backups.
      activeDeadlineSeconds: 21600
      template:
        metadata:
          labels: { app: sundial-backup }
        spec:
          restartPolicy: OnFailure
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 1000
            fsGroup: 1000
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: { type: RuntimeDefault }
          containers:
            - name: backup
              image: sundial:2.0.0
              imagePullPolicy: IfNotPresent
              command:
                - kv_client
                - --server=sundial-0.sundial:9001,sundial-1.sundial:9001,sundial-2.sundial:9001
                - --certs=/certs
                - snapshot
                - backup
                - /backups
                - --keep=7
              resources:
                requests: { cpu: 250m, memory: 256Mi }
                limits: { memory: 2Gi }
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: { drop: [ALL] }
              volumeMounts:
                - { name: backups, mountPath: /backups }
                - { name: certs, mountPath: /certs, readOnly: true }
          volumes:
            - name: backups
              persistentVolumeClaim: { claimName: sundial-backups }
            - name: certs
              secret: { secretName: sundial-backup-certs }
