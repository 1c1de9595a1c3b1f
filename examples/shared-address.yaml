# Two Services on one address. They need the same sharing key and different ports.
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  name: shared
  namespace: metallb-system
spec:
  addresses:
    - 192.0.2.250/32
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata:
  name: shared
  namespace: metallb-system
spec:
  ipAddressPools: [shared]
---
apiVersion: v1
kind: Service
metadata:
  name: web-shared-80
  namespace: default
  annotations:
    metallb.io/address-pool: shared
    metallb.io/allow-shared-ip: web
    metallb.io/loadBalancerIPs: 192.0.2.250
spec:
  type: LoadBalancer
  selector:
    app: web
  ports:
    - port: 80
      targetPort: 80
---
apiVersion: v1
kind: Service
metadata:
  name: web-shared-8080
  namespace: default
  annotations:
    metallb.io/address-pool: shared
    metallb.io/allow-shared-ip: web
    metallb.io/loadBalancerIPs: 192.0.2.250
spec:
  type: LoadBalancer
  selector:
    app: web
  ports:
    - port: 8080
      targetPort: 80
