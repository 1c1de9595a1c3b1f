# BGP: every node advertises the Service's address to a router.
# Use addresses outside your nodes' subnet, and add each node as a neighbor on the router.
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  name: bgp
  namespace: metallb-system
spec:
  addresses:
    - 203.0.113.10-203.0.113.19
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata:
  name: bgp-router
  namespace: metallb-system
spec:
  myASN: 64500
  peerASN: 64501
  peerAddress: 192.0.2.1
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata:
  name: bgp
  namespace: metallb-system
spec:
  ipAddressPools: [bgp]
  peers: [bgp-router]
---
apiVersion: v1
kind: Service
metadata:
  name: web-bgp
  namespace: default
  annotations:
    metallb.io/address-pool: bgp
spec:
  type: LoadBalancer
  selector:
    app: web
  ports:
    - port: 80
      targetPort: 80
