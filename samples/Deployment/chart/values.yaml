# Built with ../Containerfile, and pushed to a registry of yours.
image:
  repository: raftkv
  tag: ""          # default: the chart's appVersion

# To change it in a running cluster, add or remove the member first: see ../README.md.
replicas: 3
# "new" bootstraps a cluster, "existing" joins one. Members that have data ignore it.
clusterState: new

storage:
  size: 10Gi
  className: ""    # default: the cluster's default class

resources:
  requests: { cpu: 250m, memory: 1Gi }
  limits: { memory: 1Gi }

# Names of secrets with tls.crt, tls.key and ca.crt, as cert-manager writes them. Both sides must then show a certificate.
# They have to name *.NAME-peers.NAMESPACE.svc, and the one for clients also NAME.NAMESPACE.svc.
tls:
  clientSecret: ""
  peerSecret: ""

# Each port needs its secret, unless its value here is true. Any pod that reaches that port can then read and change all keys.
allowAnonymousClients: false
allowUnauthenticatedMembers: false

# Only members reach the port for peers, and only these pods the port for clients, if your network plugin enforces policies.
networkPolicy:
  enabled: true
  clients:
    - podSelector:
        matchLabels: { raftkv-client: "true" }

# How much history is kept: --auto-compaction-retention. "0" keeps all of it, until the quota is reached.
autoCompactionRetention: 1h

# The leader saves backups to this claim. Any member can lead, so the claim must be ReadWriteMany.
# User 65532 must own the volume: see ../README.md.
backup:
  existingClaim: ""

# Needs the Prometheus Operator. The labels are those that your Prometheus selects, such as { release: prometheus }.
serviceMonitor:
  enabled: false
  labels: {}

# More of etcd's flags. They override the flags that the chart sets.
extraArgs: []
# More volumes, such as an NFS export for --backup-folder or --restore-folder.
extraVolumes: []
extraVolumeMounts: []

nodeSelector: {}
tolerations: []
