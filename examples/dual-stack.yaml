# Dual stack: the Service gets an IPv4 and an IPv6 address from one pool.
# The cluster itself must be dual-stack.
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  name: dual-stack
  namespace: metallb-system
spec:
  addresses:
    - 192.0.2.245-192.0.2.249
    - 2001:db8::f0/124
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata:
  name: dual-stack
  namespace: metallb-system
spec:
  ipAddressPools: [dual-stack]
---
apiVersion: v1
kind: Service
metadata:
  name: web-dual-stack
  namespace: default
  annotations:
    metallb.io/address-pool: dual-stack
spec:
  type: LoadBalancer
  ipFamilyPolicy: RequireDualStack
  selector:
    app: web
  ports:
    - port: 80
      targetPort: 80
