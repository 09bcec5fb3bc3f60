#  Restores a backup that backup.yaml has made into an empty cluster, and uses the same secrets. To choose an older
#  backup, replace `latest` with an ID from `restic snapshots`. See doc/object-storage.md.
#      kubectl -n $ns create -f packaging/kubernetes/restore.yaml
#  SPDX-License-Identifier: MPL-2.0
apiVersion: batch/v1
kind: Job
metadata:
  name: zgrid-restore
spec:
  backoffLimit: 2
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
        - name: restic
          image: restic/restic:0.18.0
          workingDir: /scratch
          command: [restic, restore, latest, --host, zgrid, --target, /scratch]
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
      containers:
        - name: zgrid
          image: zgrid:0.8.0
          command: [zgrid, restore, /scratch/backup]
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
      volumes:
        #  This holds one whole backup, so the node needs that much free disk space.
        - name: scratch
          emptyDir: {}
        #  The mode is 0440, because zgrid rejects a key file that other users can read.
        - name: key
          secret: {secretName: zgrid-backup-key, defaultMode: 288}
