# Layer 2: one node answers ARP requests for the Service's address.
# Use free addresses of your nodes' subnet, outside the DHCP range.
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  name: layer2
  namespace: metallb-system
spec:
  addresses:
    - 192.0.2.240-192.0.2.244
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata:
  name: layer2
  namespace: metallb-system
spec:
  ipAddressPools: [layer2]
---
apiVersion: v1
kind: Service
metadata:
  name: web-layer2
  namespace: default
  annotations:
    metallb.io/address-pool: layer2
spec:
  type: LoadBalancer
  selector:
    app: web
  ports:
    - port: 80
      targetPort: 80
