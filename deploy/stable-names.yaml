# The names that each release keeps: what MetalLB has, and what a guide, an alert or the dashboard uses, unless it belongs to an
# experimental feature. test/unit/deploy/stable-names.test.ts compares them with the code. All other names are alpha,
# and so are the witness's metrics and values. Default values are not promised.
#
# This list is kept by hand. A new line is a promise. Changing or removing a line breaks one, and needs an entry in the changelog.

# The type, and then the labels.
metrics:
  controller_runtime_active_workers: gauge controller
  controller_runtime_max_concurrent_reconciles: gauge controller
  controller_runtime_reconcile_errors_total: counter controller
  controller_runtime_reconcile_time_seconds: histogram controller
  controller_runtime_reconcile_total: counter controller result
  controller_runtime_webhook_latency_seconds: histogram webhook
  controller_runtime_webhook_requests_in_flight: gauge webhook
  controller_runtime_webhook_requests_total: counter code webhook
  leader_election_master_status: gauge name
  metallb_allocator_addresses_in_use_total: gauge pool
  metallb_allocator_addresses_total: gauge pool
  metallb_allocator_ipv4_addresses_in_use_total: gauge pool
  metallb_allocator_ipv4_addresses_total: gauge pool
  metallb_allocator_ipv6_addresses_in_use_total: gauge pool
  metallb_allocator_ipv6_addresses_total: gauge pool
  metallb_allocator_services_allocated_total: gauge pool
  metallb_bfd_control_packet_input: counter peer vrf
  metallb_bfd_control_packet_output: counter peer vrf
  metallb_bfd_echo_packet_input: counter peer vrf
  metallb_bfd_echo_packet_output: counter peer vrf
  metallb_bfd_session_down_events: counter peer vrf
  metallb_bfd_session_up: gauge peer vrf
  metallb_bfd_session_up_events: counter peer vrf
  metallb_bfd_zebra_notifications: counter peer vrf
  metallb_bgp_announced_prefixes_total: gauge peer vrf
  metallb_bgp_keepalives_received: counter peer vrf
  metallb_bgp_keepalives_sent: counter peer vrf
  metallb_bgp_notifications_sent: counter peer vrf
  metallb_bgp_opens_received: counter peer vrf
  metallb_bgp_opens_sent: counter peer vrf
  metallb_bgp_pending_prefixes_total: gauge peer vrf
  metallb_bgp_received_prefixes_total: gauge peer vrf
  metallb_bgp_route_refresh_sent: counter peer vrf
  metallb_bgp_session_up: gauge peer vrf
  metallb_bgp_total_received: counter peer vrf
  metallb_bgp_total_sent: counter peer vrf
  metallb_bgp_updates_total: counter peer vrf
  metallb_bgp_updates_total_received: counter peer vrf
  metallb_k8s_client_config_loaded_bool: gauge
  metallb_k8s_client_config_stale_bool: gauge
  metallb_k8s_client_update_errors_total: counter
  metallb_k8s_client_updates_total: counter
  metallb_layer2_gratuitous_sent: counter ip
  metallb_layer2_requests_received: counter ip
  metallb_layer2_responses_sent: counter ip
  metallb_speaker_announced: gauge ip node protocol service
  rest_client_request_duration_seconds: histogram host verb
  rest_client_requests_total: counter code host method
  troupe_actor_restarts_total: counter
  troupe_actors: gauge
  troupe_address_retention_errors_total: counter
  troupe_address_retention_evictions_total: counter
  troupe_api_requests_total: counter code resource verb
  troupe_assigned_address: gauge ip service
  troupe_avoided_node: gauge dead_node
  troupe_bgp_peer_unresolved: gauge name
  troupe_bgp_session_downs_total: counter peer vrf
  troupe_blocked_announcement: gauge ip node protocol reason service
  troupe_connection_draining_limited_packets_total: counter family interface
  troupe_connection_draining_packets_total: counter family interface
  troupe_dead_nodes: gauge
  troupe_draining: gauge cause
  troupe_kube_proxy_up: gauge
  troupe_last_resort: gauge reason
  troupe_layer2_conflicts_total: counter
  troupe_layer2_frames_dropped_total: counter reason
  troupe_layer2_pauses_total: counter
  troupe_layer2_probes_missed_total: counter
  troupe_layer2_probes_sent_total: counter
  troupe_layer2_split_brains_total: counter
  troupe_layer2_stand_in_addresses: gauge
  troupe_layer2_takeovers_total: counter reason
  troupe_layer2_yielded_addresses: gauge
  troupe_leader: gauge
  troupe_member_up: gauge member
  troupe_node_deaths_total: counter
  troupe_node_returns_total: counter
  troupe_pool_retiring: gauge pool
  troupe_renumbered_addresses_total: counter host_part
  troupe_services: gauge state
  troupe_speaker_info: gauge node
  troupe_unannounced_address: gauge ip reason service
  workqueue_adds_total: counter controller name
  workqueue_depth: gauge controller name priority
  workqueue_longest_running_processor_seconds: gauge controller name
  workqueue_queue_duration_seconds: histogram controller name
  workqueue_retries_total: counter controller name
  workqueue_unfinished_work_seconds: gauge controller name
  workqueue_work_duration_seconds: histogram controller name

# The Helm values, with their types or choices.
values:
  configInline: any
  controller.addressRetention: string | integer
  controller.affinity: array | object
  controller.command: string | array
  controller.deadNodes: report | fence
  controller.enabled: boolean
  controller.extraContainers: array | object
  controller.image.pullPolicy: Always | IfNotPresent | Never
  controller.image.repository: string
  controller.image.tag: string
  controller.labels: array | object
  controller.livenessProbe.enabled: boolean
  controller.livenessProbe.failureThreshold: integer
  controller.livenessProbe.initialDelaySeconds: integer
  controller.livenessProbe.periodSeconds: integer
  controller.livenessProbe.port: integer
  controller.livenessProbe.successThreshold: integer
  controller.livenessProbe.timeoutSeconds: integer
  controller.logLevel: all | debug | info | warn | error | none
  controller.nodeSelector: array | object
  controller.podAnnotations: array | object
  controller.priorityClassName: string
  controller.readinessProbe.enabled: boolean
  controller.readinessProbe.failureThreshold: integer
  controller.readinessProbe.initialDelaySeconds: integer
  controller.readinessProbe.periodSeconds: integer
  controller.readinessProbe.port: integer
  controller.readinessProbe.successThreshold: integer
  controller.readinessProbe.timeoutSeconds: integer
  controller.replicas: integer
  controller.resources: array | object
  controller.revisionHistoryLimit: integer
  controller.runtimeClassName: string
  controller.securityContext: array | object
  controller.serviceAccount.annotations: array | object
  controller.serviceAccount.create: boolean
  controller.serviceAccount.name: string
  controller.strategy: array | object
  controller.tolerations: array | object
  controller.webhookMode: enabled | disabled | onlywebhook
  crds.enabled: boolean
  crds.validationFailurePolicy: Fail | Ignore
  dashboards.enabled: boolean
  enabled: any
  frrk8s.enabled: boolean
  frrk8s.external: boolean
  frrk8s.namespace: string
  frrk8s.secretPassthrough: boolean
  fullnameOverride: string
  global: any
  imagePullSecrets: array | object
  initialAddresses: array | string | object
  loadBalancerClass: string
  nameOverride: string
  networkpolicies.apiPort: integer
  networkpolicies.defaultDeny: boolean
  networkpolicies.enabled: boolean
  prometheus.metricsPort: integer
  prometheus.namespace: string
  prometheus.podMonitor.additionalLabels: array | object
  prometheus.podMonitor.annotations: array | object
  prometheus.podMonitor.enabled: boolean
  prometheus.podMonitor.interval: string | integer
  prometheus.podMonitor.jobLabel: string
  prometheus.podMonitor.metricRelabelings: array | object
  prometheus.podMonitor.relabelings: array | object
  prometheus.podMonitor.tlsConfig: array | object
  prometheus.prometheusRule.additionalLabels: array | object
  prometheus.prometheusRule.addressPoolExhausted.enabled: boolean
  prometheus.prometheusRule.addressPoolExhausted.excludePools: string
  prometheus.prometheusRule.addressPoolExhausted.labels: array | object
  prometheus.prometheusRule.addressPoolUsage.enabled: boolean
  prometheus.prometheusRule.addressPoolUsage.excludePools: string
  prometheus.prometheusRule.addressPoolUsage.thresholds: array
  prometheus.prometheusRule.annotations: array | object
  prometheus.prometheusRule.bgpSessionDown.enabled: boolean
  prometheus.prometheusRule.bgpSessionDown.labels: array | object
  prometheus.prometheusRule.clusterLabel: string
  prometheus.prometheusRule.configNotLoaded.enabled: boolean
  prometheus.prometheusRule.configNotLoaded.labels: array | object
  prometheus.prometheusRule.enabled: boolean
  prometheus.prometheusRule.extraAlerts: array | object
  prometheus.prometheusRule.staleConfig.enabled: boolean
  prometheus.prometheusRule.staleConfig.labels: array | object
  prometheus.rbacPrometheus: boolean
  prometheus.scrapeAnnotations: boolean
  prometheus.serviceAccount: string
  prometheus.serviceMonitor.controller.additionalLabels: array | object
  prometheus.serviceMonitor.controller.annotations: array | object
  prometheus.serviceMonitor.controller.tlsConfig: array | object
  prometheus.serviceMonitor.enabled: boolean
  prometheus.serviceMonitor.interval: string | integer
  prometheus.serviceMonitor.jobLabel: string
  prometheus.serviceMonitor.metricRelabelings: array | object
  prometheus.serviceMonitor.relabelings: array | object
  prometheus.serviceMonitor.speaker.additionalLabels: array | object
  prometheus.serviceMonitor.speaker.annotations: array | object
  prometheus.serviceMonitor.speaker.tlsConfig: array | object
  rbac.create: boolean
  speaker.affinity: array | object
  speaker.answerPing: boolean
  speaker.avoidDeadNodes: boolean
  speaker.bgpDebounceTimeout: integer | string
  speaker.command: string | array
  speaker.connectionDraining.enabled: boolean
  speaker.detectionTime: string
  speaker.enabled: boolean
  speaker.excludeInterfaces.enabled: boolean
  speaker.extraArgs: array | object
  speaker.extraContainers: array | object
  speaker.frr.dockerStartPath: string
  speaker.frr.enabled: boolean
  speaker.frr.image.pullPolicy: Always | IfNotPresent | Never
  speaker.frr.image.repository: string
  speaker.frr.image.tag: string
  speaker.frr.metricsPort: integer
  speaker.frr.resources: array | object
  speaker.frr.securityContext: array | object
  speaker.frr.tiniPath: string
  speaker.frrMetrics.resources: array | object
  speaker.gratuitousARPInterval: integer | string
  speaker.ignoreExcludeLB: boolean
  speaker.image.pullPolicy: Always | IfNotPresent | Never
  speaker.image.repository: string
  speaker.image.tag: string
  speaker.initContainers.cpFrrFiles.resources: array | object
  speaker.labels: array | object
  speaker.lastResortTaints: array | object
  speaker.layer2.bypassTc: boolean
  speaker.layer2.liveness: boolean
  speaker.layer2.maxPacketsPerSecond: integer
  speaker.layer2.restartTime: string
  speaker.livenessProbe.enabled: boolean
  speaker.livenessProbe.failureThreshold: integer
  speaker.livenessProbe.initialDelaySeconds: integer
  speaker.livenessProbe.periodSeconds: integer
  speaker.livenessProbe.port: integer
  speaker.livenessProbe.successThreshold: integer
  speaker.livenessProbe.timeoutSeconds: integer
  speaker.logLevel: all | debug | info | warn | error | none
  speaker.memberlist.enabled: boolean
  speaker.memberlist.mlBindAddrOverride: string
  speaker.memberlist.mlBindPort: integer
  speaker.memberlist.mlSecretKeyPath: string
  speaker.nodeSelector: array | object
  speaker.podAnnotations: array | object
  speaker.priorityClassName: string
  speaker.readinessProbe.enabled: boolean
  speaker.readinessProbe.failureThreshold: integer
  speaker.readinessProbe.initialDelaySeconds: integer
  speaker.readinessProbe.periodSeconds: integer
  speaker.readinessProbe.port: integer
  speaker.readinessProbe.successThreshold: integer
  speaker.readinessProbe.timeoutSeconds: integer
  speaker.reloader.resources: array | object
  speaker.resources: array | object
  speaker.revisionHistoryLimit: integer
  speaker.runtimeClassName: string
  speaker.secretName: string
  speaker.securityContext: array | object
  speaker.serviceAccount.annotations: array | object
  speaker.serviceAccount.create: boolean
  speaker.serviceAccount.name: string
  speaker.startupProbe.enabled: boolean
  speaker.startupProbe.failureThreshold: integer
  speaker.startupProbe.periodSeconds: integer
  speaker.tolerateMaster: boolean
  speaker.tolerations: array | object
  speaker.updateStrategy: array | object
  speaker.wanConfig: boolean
  tls.cipherSuites: string
  tls.controllerMetricsTLSSecret: string
  tls.curvePreferences: string
  tls.minVersion: VersionTLS10 | VersionTLS11 | VersionTLS12 | VersionTLS13
  tls.speakerMetricsTLSSecret: string

# The fields of the custom resources, with their type in each version.
fields:
  BFDProfile.spec.detectMultiplier: v1beta1 integer, 2 to 255
  BFDProfile.spec.echoInterval: v1beta1 integer, 10 to 60000
  BFDProfile.spec.echoMode: v1beta1 boolean
  BFDProfile.spec.minimumTtl: v1beta1 integer, 1 to 254
  BFDProfile.spec.passiveMode: v1beta1 boolean
  BFDProfile.spec.receiveInterval: v1beta1 integer, 10 to 60000
  BFDProfile.spec.transmitInterval: v1beta1 integer, 10 to 60000
  BGPAdvertisement.spec.aggregationLength: v1beta1 integer
  BGPAdvertisement.spec.aggregationLengthV6: v1beta1 integer
  BGPAdvertisement.spec.asPathPrepend: v1beta1 integer, 1 to 10
  BGPAdvertisement.spec.communities: v1beta1 list of strings
  BGPAdvertisement.spec.ipAddressPoolSelectors: v1beta1 list of label selectors
  BGPAdvertisement.spec.ipAddressPools: v1beta1 list of strings
  BGPAdvertisement.spec.localPref: v1beta1 integer
  BGPAdvertisement.spec.nodeSelectors: v1beta1 list of label selectors
  BGPAdvertisement.spec.peers: v1beta1 list of strings
  BGPAdvertisement.spec.serviceSelectors: v1beta1 list of label selectors
  BGPPeer.spec.bfdProfile: v1beta1 string; v1beta2 string
  BGPPeer.spec.connectTime: v1beta2 string
  BGPPeer.spec.disableMP: v1beta2 boolean
  BGPPeer.spec.dualStackAddressFamily: v1beta2 boolean
  BGPPeer.spec.dynamicASN: v1beta2 internal or external
  BGPPeer.spec.ebgpMultiHop: v1beta1 boolean; v1beta2 boolean
  BGPPeer.spec.enableGracefulRestart: v1beta2 boolean
  BGPPeer.spec.holdTime: v1beta1 string; v1beta2 string
  BGPPeer.spec.interface: v1beta2 string
  BGPPeer.spec.keepaliveTime: v1beta1 string; v1beta2 string
  BGPPeer.spec.localASN: v1beta2 integer, 1 to 4294967295
  BGPPeer.spec.myASN: v1beta1 required integer, 0 to 4294967295; v1beta2 required integer, 0 to 4294967295
  BGPPeer.spec.nodeSelectors: v1beta1 list of label selectors; v1beta2 list of label selectors
  BGPPeer.spec.password: v1beta1 string; v1beta2 string
  BGPPeer.spec.passwordSecret: v1beta2 object
  BGPPeer.spec.passwordSecret.name: v1beta2 string
  BGPPeer.spec.passwordSecret.namespace: v1beta2 string
  BGPPeer.spec.peerASN: v1beta1 required integer, 0 to 4294967295; v1beta2 integer, 0 to 4294967295
  BGPPeer.spec.peerAddress: v1beta1 required string; v1beta2 string
  BGPPeer.spec.peerPort: v1beta1 integer, 0 to 16384; v1beta2 integer, 1 to 16384
  BGPPeer.spec.routerID: v1beta1 string; v1beta2 string
  BGPPeer.spec.sourceAddress: v1beta1 string; v1beta2 string
  BGPPeer.spec.vrf: v1beta2 string
  BGPSessionState.status.bfdStatus: v1beta1 string
  BGPSessionState.status.bgpStatus: v1beta1 string
  BGPSessionState.status.establishedSince: v1beta1 string
  BGPSessionState.status.lastError: v1beta1 string
  BGPSessionState.status.node: v1beta1 string
  BGPSessionState.status.peer: v1beta1 string
  BGPSessionState.status.vrf: v1beta1 string
  Community.spec.communities: v1beta1 list of objects
  Community.spec.communities[].name: v1beta1 string
  Community.spec.communities[].value: v1beta1 string
  ConfigurationState.status.conditions: v1beta1 list of objects
  ConfigurationState.status.errorSummary: v1beta1 string
  ConfigurationState.status.result: v1beta1 Valid or Invalid or Unknown
  IPAddressPool.spec.addresses: v1beta1 required list of strings
  IPAddressPool.spec.autoAssign: v1beta1 boolean
  IPAddressPool.spec.avoidBuggyIPs: v1beta1 boolean
  IPAddressPool.spec.serviceAllocation: v1beta1 object
  IPAddressPool.spec.serviceAllocation.namespaceSelectors: v1beta1 list of label selectors
  IPAddressPool.spec.serviceAllocation.namespaces: v1beta1 list of strings
  IPAddressPool.spec.serviceAllocation.priority: v1beta1 integer
  IPAddressPool.spec.serviceAllocation.serviceSelectors: v1beta1 list of label selectors
  IPAddressPool.status.assignedIPv4: v1beta1 required integer
  IPAddressPool.status.assignedIPv6: v1beta1 required integer
  IPAddressPool.status.availableIPv4: v1beta1 required integer
  IPAddressPool.status.availableIPv6: v1beta1 required integer
  L2Advertisement.spec.interfaces: v1beta1 list of strings
  L2Advertisement.spec.ipAddressPoolSelectors: v1beta1 list of label selectors
  L2Advertisement.spec.ipAddressPools: v1beta1 list of strings
  L2Advertisement.spec.nodeSelectors: v1beta1 list of label selectors
  L2Advertisement.spec.preferredNodeSelectors: v1beta1 list of objects
  L2Advertisement.spec.preferredNodeSelectors[].preference: v1beta1 required label selector
  L2Advertisement.spec.preferredNodeSelectors[].weight: v1beta1 required integer, 1 to 100
  L2Advertisement.spec.serviceSelectors: v1beta1 list of label selectors
  ServiceBGPStatus.status.node: v1beta1 string
  ServiceBGPStatus.status.peers: v1beta1 list of strings
  ServiceBGPStatus.status.serviceName: v1beta1 string
  ServiceBGPStatus.status.serviceNamespace: v1beta1 string
  ServiceL2Status.status.interfaces: v1beta1 list of objects
  ServiceL2Status.status.interfaces[].name: v1beta1 string
  ServiceL2Status.status.node: v1beta1 string
  ServiceL2Status.status.serviceName: v1beta1 string
  ServiceL2Status.status.serviceNamespace: v1beta1 string

# The kind that carries the annotation.
annotations:
  metallb.io/address-pool: Service
  metallb.io/allow-shared-ip: Service
  metallb.io/ip-allocated-from-pool: Service
  metallb.io/loadBalancerIPs: Service
  metallb.universe.tf/address-pool: Service
  metallb.universe.tf/allow-shared-ip: Service
  metallb.universe.tf/loadBalancerIPs: Service
  troupe.dev/additional-ips: Service
  troupe.dev/allow-additional-ips: IPAddressPool
  troupe.dev/exclude: IPAddressPool
  troupe.dev/keep-host-bits: IPAddressPool
  troupe.dev/peer-address-from: BGPPeer
  troupe.dev/reservations: IPAddressPool
  troupe.dev/source-address-from: BGPPeer

# The names of the alerts. Their expressions, labels and texts may change.
alerts:
  MetalLBAddressPoolExhausted: alert
  MetalLBAddressPoolUsage75Percent: alert
  MetalLBAddressPoolUsage85Percent: alert
  MetalLBAddressPoolUsage95Percent: alert
  MetalLBBGPSessionDown: alert
  MetalLBConfigNotLoaded: alert
  MetalLBStaleConfig: alert
  TroupeActorsRestart: alert
  TroupeAddressAnnouncedTwice: alert
  TroupeAddressConflict: alert
  TroupeAddressNotAnnounced: alert
  TroupeAddressPartlyAnnounced: alert
  TroupeAddressSourceFailing: alert
  TroupeBFDSessionDown: alert
  TroupeBGPPeerUnresolved: alert
  TroupeBGPSessionFlaps: alert
  TroupeControllerLeaders: alert
  TroupeHostPartChanged: alert
  TroupeImportedRoutesUnreachable: alert
  TroupeKubeProxyDown: alert
  TroupeNoMetrics: alert
  TroupeNoSpeakers: alert
  TroupeNodeStarved: alert
  TroupePrefixesNotSent: alert
  TroupeServiceWithoutEndpoints: alert
  TroupeServicesWaiting: alert
  TroupeSpeakerCutOff: alert
  TroupeSpeakerDown: alert
  TroupeSpeakerNotScraped: alert
  TroupeSplitBrain: alert
  TroupeWitnessDown: alert

# The taints that Troupe defines, each with what it does to a node.
taints:
  troupe.dev/drain: drain

# The exit codes of the command.
exitCodes:
  failed: "2"
  ok: "0"
  unknown: "1"
