#  A nightly backup of the cluster in zgrid.yaml to object storage, with restic. doc/object-storage.md explains how to
#  create the repository and the file restic.env. restore.yaml restores the backup.
#      kubectl -n $ns create secret generic zgrid-backup-key --from-file=admin.key
#      kubectl -n $ns create secret generic zgrid-restic --from-env-file=restic.env
#      kubectl -n $ns apply -f packaging/kubernetes/backup.yaml
#  SPDX-License-Identifier: MPL-2.0
apiVersion: batch/v1
kind: CronJob
metadata:
  name: zgrid-backup
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      #  Without a deadline, one stuck job would block all later ones.
      activeDeadlineSeconds: 21600
      template:
        metadata:
          #  The network policy admits this label. The label app=zgrid would make the pod a target of the Service.
          labels: {zgrid-client: "true"}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            seccompProfile: {type: RuntimeDefault}
          initContainers:
            - name: zgrid
              image: zgrid:0.8.0
              command: [zgrid, backup, /scratch/backup, --verify]
              env:
                - {name: ZGRID_SERVER, value: "tcp://zgrid:3320"}
                - {name: ZGRID_KEY, value: /etc/zgrid/backup/admin.key}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: scratch, mountPath: /scratch}
                - {name: key, mountPath: /etc/zgrid/backup, readOnly: true}
          containers:
            - name: restic
              image: restic/restic:0.18.0
              workingDir: /scratch
              #  `unlock` removes only stale locks, which a killed job leaves behind. restic expires the snapshots of each
              #  host separately, and every pod has a new name, so the host is fixed.
              command:
                - sh
                - -ec
                - |
                  restic unlock
                  restic backup --host zgrid backup
                  restic forget --host zgrid --keep-daily 14 --keep-monthly 6 --prune
              envFrom:
                - secretRef: {name: zgrid-restic}
              env:
                - {name: RESTIC_CACHE_DIR, value: /scratch/cache}
                - {name: TMPDIR, value: /scratch}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: scratch, mountPath: /scratch}
          volumes:
            #  This holds one whole backup, so the node needs that much free disk space.
            - name: scratch
              emptyDir: {}
            #  The mode is 0440, because zgrid rejects a key file that other users can read.
            - name: key
              secret: {secretName: zgrid-backup-key, defaultMode: 288}
