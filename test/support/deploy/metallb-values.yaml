# A values file that sets every key of MetalLB's chart, as when a user copies the defaults and changes some.
x-tolerations: &everywhere [{operator: Exists}]
global: {clusterDomain: cluster.local}
imagePullSecrets: [{name: registry}]
nameOverride: ""
fullnameOverride: ""
loadBalancerClass: metallb
rbac: {create: true}
tls:
  cipherSuites: TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256
  curvePreferences: "23,29"
  minVersion: VersionTLS12
  controllerMetricsTLSSecret: controller-tls
  speakerMetricsTLSSecret: speaker-tls
prometheus:
  scrapeAnnotations: true
  metricsPort: 9120
  rbacPrometheus: true
  serviceAccount: prometheus-k8s
  namespace: monitoring
  podMonitor:
    enabled: true
    additionalLabels: {release: stack}
    annotations: {team: network}
    jobLabel: app.kubernetes.io/name
    interval: 30s
    metricRelabelings: [{action: keep, regex: "metallb_.*", sourceLabels: [__name__]}]
    relabelings: [{action: replace, sourceLabels: [__meta_kubernetes_pod_node_name], targetLabel: node}]
    tlsConfig: {insecureSkipVerify: true}
  serviceMonitor:
    enabled: false
    speaker: {additionalLabels: {}, annotations: {}, tlsConfig: {insecureSkipVerify: true}}
    controller: {additionalLabels: {}, annotations: {}, tlsConfig: {insecureSkipVerify: true}}
    jobLabel: app.kubernetes.io/name
    interval:
    metricRelabelings: []
    relabelings: []
  prometheusRule:
    enabled: true
    additionalLabels: {release: stack}
    annotations: {team: network}
    staleConfig: {enabled: true, labels: {severity: warning}}
    configNotLoaded: {enabled: true, labels: {severity: warning}}
    addressPoolExhausted: {enabled: true, labels: {severity: critical}, excludePools: "test-.*"}
    addressPoolUsage:
      enabled: true
      thresholds:
        - {percent: 60, labels: {severity: info}}
        - {percent: 90, labels: {severity: critical}}
      excludePools: "test-.*"
    bgpSessionDown: {enabled: false, labels: {severity: critical}}
    extraAlerts: [{alert: Ours, expr: vector(1)}]
controller:
  enabled: true
  logLevel: info
  command: /controller
  webhookMode: enabled
  image: {repository: quay.io/metallb/controller, tag: , pullPolicy: }
  strategy: {type: RollingUpdate}
  serviceAccount: {create: true, name: "", annotations: {}}
  securityContext: {runAsNonRoot: true, runAsUser: 65534, fsGroup: 65534}
  resources: {limits: {memory: 200Mi}}
  nodeSelector: {}
  tolerations: *everywhere
  priorityClassName: ""
  runtimeClassName: ""
  affinity: {}
  podAnnotations: {}
  labels: {}
  livenessProbe: &probe
    enabled: true
    port: 17472
    failureThreshold: 3
    initialDelaySeconds: 10
    periodSeconds: 10
    successThreshold: 1
    timeoutSeconds: 1
  readinessProbe: *probe
  extraContainers: []
speaker:
  enabled: true
  command: /speaker
  logLevel: info
  tolerateMaster: true
  memberlist: {enabled: true, mlBindPort: 7946, mlBindAddrOverride: "", mlSecretKeyPath: /etc/ml_secret_key}
  excludeInterfaces: {enabled: true}
  ignoreExcludeLB: true
  bgpDebounceTimeout: 1000
  wanConfig: true
  secretName: gossip
  image: {repository: quay.io/metallb/speaker, tag: , pullPolicy: }
  updateStrategy: {type: RollingUpdate}
  serviceAccount: {create: true, name: "", annotations: {}}
  securityContext: {}
  resources: {}
  nodeSelector: {}
  tolerations: *everywhere
  priorityClassName: system-node-critical
  affinity: {}
  runtimeClassName: ""
  podAnnotations: {}
  labels: {}
  livenessProbe: *probe
  readinessProbe: *probe
  startupProbe: {enabled: true, failureThreshold: 30, periodSeconds: 5}
  frr:
    enabled: true
    image: {repository: quay.io/frrouting/frr, tag: 10.5.3, pullPolicy: }
    metricsPort: 9121
    resources: {}
  reloader: {resources: {}}
  frrMetrics: {resources: {}}
  initContainers: {cpFrrFiles: {resources: {}}, cpReloader: {resources: {}}, cpMetrics: {resources: {}}}
  extraContainers: []
crds: {enabled: true, validationFailurePolicy: Fail}
frrk8s: {enabled: true, external: false, namespace: "", secretPassthrough: false}
frr-k8s: {prometheus: {serviceMonitor: {enabled: true}}}
networkpolicies: {enabled: true, defaultDeny: true, apiPort: 6443}
