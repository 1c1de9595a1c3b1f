apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
clientConnection: { kubeconfig: /run/node/kube-proxy.kubeconfig }
bindAddress: 0.0.0.0
detectLocalMode: BridgeInterface
detectLocal: { bridgeInterface: cni0 }
# These conntrack settings are global, and cannot be set in a network namespace.
conntrack: { maxPerCore: 0, min: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s }
