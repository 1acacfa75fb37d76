# Starts a cluster of the chart again, from a backup: see docs/operating/kubernetes.md. Here the release is called okapi
# and is in the namespace default. It must not have members or volumes. The job restores the first member. The others
# get their data from it, so all have the same moment.
#
# As it is, the job reads the automatic backups in the claim okapi-backup. For S3 or a key, remove the "#" before the
# lines that are marked so. For S3, also delete the two lines that are marked "claim".
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-okapi-0
  labels: {app.kubernetes.io/name: okapi, app.kubernetes.io/instance: okapi}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 8Gi
---
apiVersion: batch/v1
kind: Job
metadata:
  name: okapi-restore
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      #serviceAccountName: okapi # S3 with a role
      securityContext: {runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: restore
          image: okapi:0.2.0
          command: [/usr/local/bin/okapi, snapshot, restore]
          # The place, such as s3://backups/okapi, and the moment. Without --at, it is the newest one.
          # A file of the chart's CronJob, a snapshot of etcd or a copy of a ZooKeeper's dataDir takes no --at.
          args: [/backup/okapi, "--at=2027-01-01T03:00:00Z"]
          #envFrom: [{secretRef: {name: okapi-s3}}] # S3 with a secret
          env:
            - {name: OKAPI_NAME, value: okapi-0}
            - {name: OKAPI_DATA_DIR, value: /data/okapi}
            # With TLS between members it begins with https.
            - {name: OKAPI_INITIAL_ADVERTISE_PEER_URLS, value: "http://okapi-0.okapi-headless.default.svc:2380"}
            #- {name: AWS_ENDPOINT_URL, value: "https://s3.example.com:9000"} # S3, except at AWS
            #- {name: AWS_REGION, value: eu-central-1} # S3
            #- {name: AWS_CA_BUNDLE, value: /ca/ca.crt} # S3 with a private CA
            #- {name: OKAPI_BACKUP_KEY_FILE, value: /key/backup.key} # key
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: backup, mountPath: /backup, readOnly: true} # claim
            #- {name: ca, mountPath: /ca, readOnly: true} # S3 with a private CA
            #- {name: key, mountPath: /key, readOnly: true} # key
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-okapi-0}}
        - {name: backup, persistentVolumeClaim: {claimName: okapi-backup}} # claim
        #- {name: ca, secret: {secretName: okapi-s3-ca}} # S3 with a private CA
        #- {name: key, secret: {secretName: okapi-backup-key}} # key
