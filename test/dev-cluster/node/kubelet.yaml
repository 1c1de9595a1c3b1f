apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
failSwapOn: false
failCgroupV1: false
# A test cluster needs no authentication for logs.
authentication:
  anonymous: { enabled: true }
  webhook: { enabled: false }
authorization: { mode: AlwaysAllow }
volumePluginDir: /var/lib/kubelet/volume-plugins
localStorageCapacityIsolation: false
# A busy machine must not cause the eviction of Pods or the deletion of images.
evictionHard: { memory.available: 100Mi, nodefs.available: 1%, imagefs.available: 1% }
imageGCHighThresholdPercent: 100
# There is no DNS.
resolvConf: ""
