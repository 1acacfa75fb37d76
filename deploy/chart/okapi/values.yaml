# Names that other charts for etcd and ZooKeeper have mean the same here.

# -- How many members there are: 1, 3 or 5. They join and leave automatically. 0 stops all. If it is empty, there are 3
# at first, and an upgrade keeps the number that kubectl scale or an autoscaler has set.
replicas: ""
# -- Upgrade also if the cluster loses its majority while a pod restarts, because others are down.
upgradeWithPodsDown: false

image:
  # -- The registry, if repository does not begin with it.
  registry: ""
  repository: okapi
  # -- The version of the chart, if it is empty.
  tag: ""
  # -- Such as sha256:…. It counts instead of the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # -- Names, or objects such as {name: regcred}.
  pullSecrets: []

# -- What all charts of a release share: imageRegistry, imagePullSecrets and defaultStorageClass.
global: {}

nameOverride: ""
fullnameOverride: ""
# -- Added to the host names of members, such as cluster.local. Without it, pods find each other by shorter names.
clusterDomain: ""
# -- Labels for all objects.
commonLabels: {}

# -- Settings by the names of okapi's flags, such as auto-compaction-retention: "1h". A change restarts the members one by one.
config: {}
# -- Environment variables. Both names mean the same.
extraEnvVars: []
extraEnv: []
# -- A secret, and a config map, whose keys are environment variables.
extraEnvVarsSecret: ""
extraEnvVarsCM: ""

# -- Volumes, and where the container of the member has them: for a JAAS file, a keytab or certificates.
extraVolumes: []
extraVolumeMounts: []
# -- More containers of the pods, before the member and beside it.
initContainers: []
sidecars: []
# -- preStop and postStart of the member's container.
lifecycleHooks: {}

# -- Clients of etcd. Without them, the port is open inside the pod alone, for okapi member.
etcd:
  enabled: true
# -- Clients of ZooKeeper.
zookeeper:
  enabled: true
# -- Clients of Nacos, at the ports 8848 and 9848. These have no TLS, whatever tls.client says.
nacos:
  enabled: false
# -- Clients of Consul, at the port 8500, without TLS. A client's IP address is its node, so clients outside of Kubernetes
# need service.externalTrafficPolicy: Local. Members run the checks: the services' own network policies must let them in.
consul:
  enabled: false
  # -- Empty means dc1.
  datacenter: ""
  # -- Networks that the checks of any client may reach, such as 10.1.0.0/16. Empty means only the client's own address.
  checkNetworks: []
# -- Clients of Eureka, at the port 8761, without TLS.
eureka:
  enabled: false

service:
  # -- Also clusterIP, externalIPs, externalTrafficPolicy, loadBalancerIP, loadBalancerClass, loadBalancerSourceRanges, sessionAffinity.
  type: ClusterIP
  annotations: {}
  # -- If only one kind of clients is served, its port may also be called client, here and in nodePorts.
  ports:
    etcd: 2379
    zookeeper: 2181
  nodePorts: {}
  # -- The service by which members find each other.
  headless:
    annotations: {}

# -- The web console, at the port for etcd clients.
console:
  enabled: false
  # -- The name of the cluster on each page.
  name: ""
  # -- It also turns the console on. Turn authentication on first: without it, every visitor may change all data.
  ingress:
    enabled: false
    className: ""
    host: ""
    # -- For a sub-path, set it here, and let an annotation of your controller remove it.
    paths: [/console, /okapi]
    pathType: Prefix
    annotations: {}
    # -- A secret with tls.crt and tls.key for the host.
    tlsSecret: ""

tls:
  # -- Both kinds of clients, on the same ports.
  client:
    enabled: false
    # -- A secret with tls.crt, tls.key and ca.crt. Empty takes one that cert-manager makes.
    existingSecret: ""
    # -- Clients need a certificate that ca.crt has signed.
    requireCertificate: true
    # -- The ports take clear text too, while clients change to TLS.
    plaintext: false
  # -- Links between members.
  peer:
    enabled: false
    existingSecret: ""
    # -- 3 is TLS alone. To turn TLS on in a running cluster, upgrade with 1, then 2, then 3.
    step: 3
  certManager:
    # -- Who signs the certificates for which there is no existingSecret.
    issuerRef:
      kind: Issuer
      name: ""
    duration: 2160h
    # -- More names for the certificate that clients see.
    extraDnsNames: []

persistence:
  # -- Without volumes, a pod that starts again gets its data from the others. With one member they are lost.
  enabled: true
  # -- A claim that there is already. It is for one member.
  existingClaim: ""
  size: 8Gi
  # -- Empty is the cluster's own default, and "-" is no class.
  storageClass: ""
  accessModes: [ReadWriteOnce]
  annotations: {}
  labels: {}
  selector: {}
  # -- What happens to volumes when the release is deleted, and when members are scaled away: Retain or Delete.
  whenDeleted: Retain
  whenScaled: Retain

resources:
  requests:
    cpu: 250m
    memory: 512Mi

podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
# -- Also dnsConfig, dnsPolicy, hostAliases, runtimeClassName, schedulerName and shareProcessNamespace.
priorityClassName: ""
# -- soft prefers other nodes and zones for each member, hard demands other nodes. Ignored if affinity is set.
podAntiAffinityPreset: soft
affinity: {}
topologySpreadConstraints: []
# -- A member that must stop goes on for at most this time if the cluster needs it for its majority, because another one
# is down. It also includes the time in which a member that is scaled away leaves the cluster.
terminationGracePeriodSeconds: 600

pdb:
  create: true
  maxUnavailable: 1
  # -- Counts instead of maxUnavailable.
  minAvailable: ""

serviceAccount:
  create: true
  # -- Without create, the account that the pods use. Empty is the namespace's own: default.
  name: ""
  annotations: {}

# -- On OpenShift, which selects the user itself, set enabled to false in both.
podSecurityContext:
  enabled: true
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
containerSecurityContext:
  enabled: true
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# -- customStartupProbe, customLivenessProbe and customReadinessProbe are whole probes that count instead of these.
startupProbe:
  enabled: true
  periodSeconds: 5
  timeoutSeconds: 5
  failureThreshold: 240
  terminationGracePeriodSeconds: 60
livenessProbe:
  enabled: true
  periodSeconds: 10
  timeoutSeconds: 10
  failureThreshold: 6
  terminationGracePeriodSeconds: 60
readinessProbe:
  enabled: true
  periodSeconds: 10
  timeoutSeconds: 10
  failureThreshold: 2

# -- Only members reach the port for members. Who reaches it without TLS can join. Connections from the members, such as to S3 or for Consul checks, are not limited.
networkPolicy:
  enabled: true

metrics:
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
  # -- Alerts for the Prometheus operator.
  prometheusRule:
    enabled: false
    labels: {}

# -- The leader writes snapshots and the log to S3 or to a shared volume, so that each moment can be restored. Set to or existingClaim.
automaticBackups:
  # -- s3://BUCKET/PREFIX, or a directory in one of extraVolumeMounts.
  to: ""
  # -- A claim that all members can mount (ReadWriteMany). The backups go into /backup/NAME, by the name of the StatefulSet.
  existingClaim: ""
  # -- Time between two snapshots. Empty is 1h.
  every: ""
  # -- Which snapshots stay. Empty is hourly=24,daily=7,weekly=4.
  keep: ""
  # -- Limit for sending a snapshot, in bytes a second. Empty is 32MiB.
  rate: ""
  # -- A secret with backup.key, from okapi backup key. Empty does not encrypt.
  keySecret: ""
  s3:
    # -- Such as https://s3.example.com:9000. Empty is AWS.
    endpoint: ""
    region: ""
    # -- A secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. For a role, use serviceAccount.annotations instead.
    existingSecret: ""
    # -- A secret with ca.crt, if a private CA has signed the certificate of the endpoint.
    caSecret: ""

# -- A CronJob that saves single files to a volume. With automaticBackups, it is not needed.
backup:
  enabled: false
  schedule: "0 3 * * *"
  # -- How many backups are kept.
  keep: 7
  # -- A claim for the backups. Empty makes one, which stays when the release is deleted.
  existingClaim: ""
  size: 8Gi
  storageClass: ""
  # -- A secret whose keys are environment variables, such as OKAPI_USER (root:password) where authentication is on,
  # and OKAPI_ZOOKEEPER_USER (super:secret) where ACLs close some znodes.
  extraEnvVarsSecret: ""
  resources: {}
