# One BGPPeer for all racks: each node peers with its default gateway, and takes its AS number from a label.
# Give each node a label such as example.com/asn=64500.
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  name: racks
  namespace: metallb-system
spec:
  addresses:
    - 203.0.113.40-203.0.113.49
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata:
  name: top-of-rack
  namespace: metallb-system
  annotations:
    troupe.dev/peer-address-from: default-gateway
    troupe.dev/my-asn-from: label:example.com/asn
spec:
  # The annotations replace these two. The address only selects IPv4.
  peerAddress: 192.0.2.254
  myASN: 64500
  dynamicASN: external
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata:
  name: racks
  namespace: metallb-system
spec:
  ipAddressPools: [racks]
  peers: [top-of-rack]
---
apiVersion: v1
kind: Service
metadata:
  name: web-racks
  namespace: default
  annotations:
    metallb.io/address-pool: racks
spec:
  type: LoadBalancer
  selector:
    app: web
  ports:
    - port: 80
      targetPort: 80
