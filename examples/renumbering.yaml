# Renumbering: the Service keeps the host part ::53 when you replace the IPv6 prefix of the pool.
# Services that request no address keep their host parts too. The cluster must be dual-stack.
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  name: renumbering
  namespace: metallb-system
  annotations:
    troupe.dev/keep-host-bits: ipv6=64
spec:
  addresses:
    - 198.51.100.50-198.51.100.59
    - 2001:db8:a::50-2001:db8:a::59
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata:
  name: renumbering
  namespace: metallb-system
spec:
  ipAddressPools: [renumbering]
---
apiVersion: v1
kind: Service
metadata:
  name: web-renumbering
  namespace: default
  annotations:
    metallb.io/loadBalancerIPs: "198.51.100.53,::53"
spec:
  type: LoadBalancer
  ipFamilyPolicy: RequireDualStack
  selector:
    app: web
  ports:
    - port: 80
      targetPort: 80
