# A chart with the load balancer as a subchart. The test adds Chart.yaml and charts/.
metallb:
  enabled: true
  controller: {tlsMinVersion: VersionTLS12}
  speaker: {ignoreExcludeLB: true}
