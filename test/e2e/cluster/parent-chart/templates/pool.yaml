apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: parent}
spec: {addresses: [192.0.2.230/32, "2001:db8:1::230/128"], autoAssign: false}
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata: {name: parent}
spec: {ipAddressPools: [parent]}
