# Every value of the chart, with its default. Keys that MetalLB's chart has too mean the same here, so a values file that was
# written for MetalLB works. The last lines of `helm install` name the keys of such a file that have no effect here.

# Address ranges or CIDRs for Services, announced by layer 2. Creates an IPAddressPool and an L2Advertisement named from-values.
# With the word dhcp instead of a list, the pool gets its addresses from the network's DHCP server.
addresses: []
addressSources:
  # Serves AddressSources, which fill pools from DHCP or the router's IPv6 prefix. The controller may then write pools. addresses=dhcp implies it.
  enabled: false
# IPAddressPools to create. Each item of this list and of the next five has a name, and optionally a spec, labels and annotations.
ipAddressPools: []
# L2Advertisements to create.
l2Advertisements: []
# BGPAdvertisements to create.
bgpAdvertisements: []
# BGPPeers to create, with the spec of version v1beta2.
bgpPeers: []
# BFDProfiles to create.
bfdProfiles: []
# Community objects to create.
communities: []

# Secrets with the credentials of a private image registry: a list of objects with a name.
imagePullSecrets: []
# Replaces the name `metallb` in names and in the label app.kubernetes.io/name. Speakers of MetalLB are found by this label.
nameOverride: ""
# Replaces the first part of all names, which is the release's name, with `-metallb` added where it does not contain `metallb`.
fullnameOverride: ""
# Handles only Services with this spec.loadBalancerClass. Empty: Services without a class.
loadBalancerClass: ""

rbac:
  # Creates the roles of controller and speaker. If false, you must grant the same permissions yourself.
  create: true
  # Who may run `troupe status`, `get`, `explain` and `diagnose --no-probe`: subjects of a RoleBinding, such as {kind: Group, name: ops}. They can read BGPPeers, with any password in them.
  viewers: []
  # Who may also send probes and capture packets.
  debuggers: []

crds:
  # Installs the definitions of the custom resources. They stay when this is turned off, and when the release is uninstalled.
  enabled: true
  # What the API server does with a new pool or peer while no controller answers: Fail refuses it, Ignore accepts it.
  validationFailurePolicy: Fail

chaos:
  # Lets users with the Role troupe-chaos crash actors of the daemons with `troupe chaos`. Meant for test clusters.
  enabled: false

# TLS of the metrics ports and of the webhooks.
tls:
  # Cipher suites for TLS 1.2, separated by commas. Empty: the defaults of Node.js.
  cipherSuites: ""
  # Numbers of the curves to offer, separated by commas. Empty: the defaults of Node.js.
  curvePreferences: ""
  # VersionTLS12 or VersionTLS13. Empty: VersionTLS13.
  minVersion: ""
  # Name of a Secret of type kubernetes.io/tls for the controller's metrics port. Empty: a self-signed certificate.
  controllerMetricsTLSSecret: ""
  # The same for the speakers' metrics port.
  speakerMetricsTLSSecret: ""

controller:
  # Runs the controller, which assigns addresses.
  enabled: true
  # Number of controllers. One is the leader, and the others are standbys.
  replicas: 2
  # all, debug, info, warn, error or none.
  logLevel: info
  # The program to start in the image.
  command: /controller
  # Further arguments, for flags that have no key here. `controller --help` lists all flags.
  extraArgs: []
  # enabled; disabled: no webhook validates new objects; onlywebhook: validates objects but assigns no addresses.
  webhookMode: enabled
  # The action for a dead node: report records an Event; fence also removes its Pods from all Services at once.
  deadNodes: report
  # How long a released address is kept for a Service of the same namespace and name, such as 12h. 0 turns this off. Empty: 7d.
  addressRetention: ""
  image:
    repository: troupe.invalid/troupe
    # Empty: the version of this chart.
    tag: ""
    # Pins the image: sha256:…
    digest: ""
    # Always, IfNotPresent or Never. Empty: Kubernetes' default.
    pullPolicy: ""
  # Number of old ReplicaSets to keep.
  revisionHistoryLimit: 3
  # How the Deployment replaces its Pods.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 50%
  serviceAccount:
    # Creates the service account.
    create: true
    # Its name. Empty: derived from the release's name; with create=false the namespace's default account.
    name: ""
    annotations: {}
  # The security context of the Pod.
  securityContext:
    runAsNonRoot: true
    runAsUser: 65534
    runAsGroup: 65534
    fsGroup: 65534
    seccompProfile:
      type: RuntimeDefault
  # Requests and limits. A resource with neither gets a default request: 10m of CPU, 64Mi of memory.
  resources: {}
  nodeSelector: {}
  tolerations: []
  # The priority class, which protects the controller from eviction. Empty: no class.
  priorityClassName: system-cluster-critical
  runtimeClassName: ""
  affinity: {}
  podAnnotations: {}
  # Further labels of the Deployment and of its Pods.
  labels: {}
  # Succeeds as soon as the process runs. The other two probes start after that.
  startupProbe:
    enabled: true
    periodSeconds: 2
    failureThreshold: 150
  livenessProbe:
    enabled: true
    # The port on which the controller answers all three probes.
    port: 17472
    initialDelaySeconds: 0
    periodSeconds: 10
    timeoutSeconds: 60
    successThreshold: 1
    failureThreshold: 3
  readinessProbe:
    enabled: true
    initialDelaySeconds: 0
    periodSeconds: 2
    timeoutSeconds: 5
    successThreshold: 1
    failureThreshold: 3
  # Further containers of the Pod.
  extraContainers: []
  # Lets `kubectl drain` evict one controller at a time. Only with two replicas or more.
  podDisruptionBudget:
    enabled: true
  # Prefers a node of its own for each controller. Only with two replicas or more.
  topologySpreadConstraints:
    enabled: true

speaker:
  # Runs a speaker on each node. Speakers announce addresses.
  enabled: true
  # all, debug, info, warn, error or none.
  logLevel: info
  # The program to start in the image.
  command: /speaker
  # Further arguments, for flags that have no key here. `speaker --help` lists all flags.
  extraArgs: []
  # Further environment variables: a list, as in a Pod.
  extraEnv: []
  # Runs on control plane nodes too.
  tolerateMaster: true
  # Gossip, by which the speakers track which of them are alive. Without it, a speaker must run on each node.
  memberlist:
    enabled: true
    # Port for gossip, TCP and UDP, on each node.
    mlBindPort: 7946
    # Address to listen on. Empty: the node's own.
    mlBindAddrOverride: ""
    # Folder in the container that holds the key for gossip.
    mlSecretKeyPath: /etc/ml_secret_key
  # Name of the Secret with the key for gossip, which the controller creates. Empty: derived from the release's name.
  secretName: ""
  # Slower gossip, for nodes that are far from each other.
  wanConfig: false
  excludeInterfaces:
    # Announces nothing on interfaces of containers, virtual machines and network plugins.
    enabled: true
  # Announces also from nodes with the label node.kubernetes.io/exclude-from-external-load-balancers.
  ignoreExcludeLB: false
  # A node with one of these taints announces a Service only if no other node can. For cordons, add node.kubernetes.io/unschedulable.
  lastResortTaints: [ToBeDeletedByClusterAutoscaler]
  # MetalLB's name for layer2.repeatSeconds, which takes precedence.
  gratuitousARPInterval: 0
  # How long a node may be silent before its layer 2 addresses move and it counts as dead, from 100ms to 1m. Each move resets open connections.
  detectionTime: 1.5s
  layer2:
    # Another node takes over after speaker.detectionTime when the announcing node fails. Needs gossip.
    liveness: true
    # How long a node keeps its clients after its speaker's Pod was deleted, as in an upgrade. 0s: the addresses move.
    restartTime: 60s
    # What to do when another host uses an address of a Service: defend it, or cease to announce it.
    conflicts: defend
    # Announces each address again after this many seconds. 0: only when the address is new on an interface.
    repeatSeconds: 0
    # Limits ARP and NDP packets from each port, for switches with ARP inspection. Replies to clients come first. At least 3, or 0 for no limit.
    maxPacketsPerSecond: 0
  connectionDraining:
    # Keeps TCP connections open when an address moves: nodes pass packets to the node that has the connection. Adds the capability NET_ADMIN.
    enabled: false
  # A Redis that all nodes reach. It shows when two nodes announce the same address because the network between them is cut.
  witness:
    # redis://HOST[:PORT][/DB], or rediss:// for TLS. Empty: no witness.
    url: ""
    # Prefix of all Redis keys. Clusters that share a Redis need different ones.
    prefix: "troupe:"
    # Secret with the password, and the key in it. Empty name: no password.
    passwordSecret:
      name: ""
      key: password
    # Secret with the certificates that rediss:// is checked against, and the key in it. Empty name: those of Node.js.
    caSecret:
      name: ""
      key: ca.crt
  # FRR in the Pod of each speaker speaks BGP instead of the speaker. Needed only for FRR lines of your own, in the ConfigMap
  # bgpextras. MetalLB has deprecated this mode.
  frr:
    enabled: false
    image:
      repository: quay.io/frrouting/frr
      tag: 10.5.3
      # Pins the image: sha256:…
      digest: ""
      # Always, IfNotPresent or Never. Empty: Kubernetes' default.
      pullPolicy: ""
    # Path of tini in FRR's image.
    tiniPath: /sbin/tini
    # Path of FRR's start script in its image.
    dockerStartPath: /usr/lib/frr/docker-start
    # The security context of the container frr. It runs as root, unless you set runAsUser or runAsNonRoot.
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities:
        add: [NET_ADMIN, NET_RAW, SYS_ADMIN, NET_BIND_SERVICE]
    # HTTPS port of /metrics with FRR's metrics, as in MetalLB. The speaker also exports them on its own port. 0: no such port.
    metricsPort: 9121
    # Requests and limits of CPU and memory of the container frr. The next three keys have those of its helpers.
    resources: {}
  reloader:
    resources: {}
  frrMetrics:
    resources: {}
  initContainers:
    cpFrrFiles:
      resources: {}
  # With frr.enabled: changes within this many milliseconds cause one reload of FRR. Empty: 100.
  bgpDebounceTimeout: ""
  # Lets BGPPeers import routes into the node's routing table. Adds the capability NET_ADMIN.
  routeImport: false
  # Gives real-time priority to the threads that handle packets. Adds the capability SYS_NICE.
  realtimePriority: false
  # Directory that exists on each node, writable for user 65534, where the history of `troupe history` outlives the Pod. Empty: it ends with the Pod.
  historyDirectory: ""
  # Lets speakers listen on port 179, for BGPPeers with the annotation troupe.dev/passive. Adds the capability NET_BIND_SERVICE.
  listen: false
  image:
    repository: troupe.invalid/troupe
    # Empty: the version of this chart.
    tag: ""
    # Pins the image: sha256:…
    digest: ""
    # Always, IfNotPresent or Never. Empty: Kubernetes' default.
    pullPolicy: ""
  # Number of old revisions of the DaemonSet to keep.
  revisionHistoryLimit: 10
  # How the DaemonSet replaces its Pods.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 1
  serviceAccount:
    # Creates the service account.
    create: true
    # Its name. Empty: derived from the release's name; with create=false the namespace's default account.
    name: ""
    annotations: {}
  # The security context of the Pod.
  securityContext:
    runAsNonRoot: true
    runAsUser: 65534
    runAsGroup: 65534
    fsGroup: 65534
    seccompProfile:
      type: RuntimeDefault
  # Requests and limits. A resource with neither gets a default request: 50m of CPU, 96Mi of memory. A CPU limit slows down failover.
  resources: {}
  # Runs only on nodes with these labels. Needs gossip.
  nodeSelector: {}
  tolerations: []
  # Without this class Kubernetes evicts speakers from a node that runs out of memory. Empty: no class.
  priorityClassName: system-node-critical
  runtimeClassName: ""
  affinity: {}
  podAnnotations: {}
  # Further labels of the DaemonSet and of its Pods.
  labels: {}
  # Succeeds as soon as the process runs. The other two probes start after that.
  startupProbe:
    enabled: true
    periodSeconds: 2
    failureThreshold: 150
  livenessProbe:
    enabled: true
    # The port on which the speaker answers all three probes, on the node's loopback address.
    port: 17472
    initialDelaySeconds: 0
    periodSeconds: 10
    timeoutSeconds: 60
    successThreshold: 1
    failureThreshold: 3
  readinessProbe:
    enabled: true
    initialDelaySeconds: 0
    periodSeconds: 2
    timeoutSeconds: 5
    successThreshold: 1
    failureThreshold: 3
  # Further containers of the Pod.
  extraContainers: []

prometheus:
  # Adds the annotations prometheus.io/scrape, scheme and port to the Pods.
  scrapeAnnotations: false
  # HTTPS port of /metrics, of controller and speakers.
  metricsPort: 9120
  # Lets Prometheus find the Pods of this namespace. Needs the two keys that follow; only with one of the monitors.
  rbacPrometheus: true
  # Service account of Prometheus.
  serviceAccount: ""
  # Namespace of that service account.
  namespace: ""
  # For the Prometheus operator. Either podMonitor or serviceMonitor.
  podMonitor:
    enabled: false
    additionalLabels: {}
    annotations: {}
    # Label of the Pods whose value becomes the job's name.
    jobLabel: app.kubernetes.io/name
    # Time between two scrapes: 30s, or a number of seconds. Empty: Prometheus' default.
    interval: ""
    metricRelabelings: []
    relabelings: []
    tlsConfig:
      insecureSkipVerify: true
  serviceMonitor:
    enabled: false
    speaker:
      additionalLabels: {}
      annotations: {}
      tlsConfig:
        insecureSkipVerify: true
    controller:
      additionalLabels: {}
      annotations: {}
      tlsConfig:
        insecureSkipVerify: true
    # Label of the Services whose value becomes the job's name.
    jobLabel: app.kubernetes.io/name
    # Time between two scrapes: 30s, or a number of seconds. Empty: Prometheus' default.
    interval: ""
    metricRelabelings: []
    relabelings: []
  # Alerts, for the Prometheus operator. Without the operator: files/alerts.yaml of this chart.
  prometheusRule:
    enabled: false
    additionalLabels: {}
    annotations: {}
    # Label that names the cluster, where several clusters share a Prometheus.
    clusterLabel: ""
    # MetalLBStaleConfig: the configuration is invalid, and the last valid one is active.
    staleConfig:
      enabled: true
      labels:
        severity: warning
    # MetalLBConfigNotLoaded: there is no valid configuration at all.
    configNotLoaded:
      enabled: true
      labels:
        severity: warning
    # MetalLBAddressPoolExhausted: a pool has no free address.
    addressPoolExhausted:
      enabled: true
      labels:
        severity: critical
      # Regular expression over the names of pools that never raise this alert.
      excludePools: ""
    # MetalLBAddressPoolUsage75Percent and so on: a pool is nearly full.
    addressPoolUsage:
      enabled: true
      thresholds:
        - percent: 75
          labels:
            severity: warning
        - percent: 85
          labels:
            severity: warning
        - percent: 95
          labels:
            severity: critical
      # Regular expression over the names of pools that never raise this alert.
      excludePools: ""
    # MetalLBBGPSessionDown: a router has no session with a node.
    bgpSessionDown:
      enabled: true
      labels:
        severity: critical
    # Additional alerting rules, in Prometheus' format.
    extraAlerts: []

# The Grafana dashboard, in a ConfigMap that Grafana's sidecar finds by its label.
dashboards:
  enabled: false
  labels:
    grafana_dashboard: "1"
  annotations: {}

# A frr-k8s of your own speaks BGP instead of the speakers. Needed only if other programs share its BGP sessions.
# After a migration, frrk8s.enabled=false removes the frr-k8s of MetalLB's chart.
frrk8s:
  # Hands BGPPeers and routes to it, as FRRConfigurations.
  external: false
  # Where frr-k8s runs. Empty: the namespace of this release. With external=false the speakers remove their FRRConfigurations there.
  namespace: ""
  # frr-k8s reads the Secrets of passwords in its own namespace. Otherwise the speaker writes passwords into FRRConfigurations.
  secretPassthrough: false

networkpolicies:
  # Lets the controller reach the API server and kubelets alone, and be reached on its metrics and webhook ports alone.
  enabled: false
  # Forbids all other traffic of Pods in this namespace.
  defaultDeny: false
  # The port on which the API server's Pods listen.
  apiPort: 6443
