# BGP with BFD: the router detects a lost node after 3 × 300 ms instead of the BGP hold time.
# Enable BFD for these neighbors on the router, too.
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  name: bfd
  namespace: metallb-system
spec:
  addresses:
    - 203.0.113.20-203.0.113.29
---
apiVersion: metallb.io/v1beta1
kind: BFDProfile
metadata:
  name: fast
  namespace: metallb-system
spec:
  receiveInterval: 300
  transmitInterval: 300
  detectMultiplier: 3
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata:
  name: bfd-router
  namespace: metallb-system
spec:
  myASN: 64500
  peerASN: 64501
  peerAddress: 192.0.2.2
  bfdProfile: fast
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata:
  name: bfd
  namespace: metallb-system
spec:
  ipAddressPools: [bfd]
  peers: [bfd-router]
---
apiVersion: v1
kind: Service
metadata:
  name: web-bfd
  namespace: default
  annotations:
    metallb.io/address-pool: bfd
spec:
  type: LoadBalancer
  selector:
    app: web
  ports:
    - port: 80
      targetPort: 80
