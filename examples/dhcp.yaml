# Addresses from the network: IPv4 from the DHCP server, IPv6 from the router's prefix. See docs/guides/dhcp.md.
# It needs the chart value addressSources.enabled=true. To try it: troupe lab --dhcp
apiVersion: troupe.dev/v1beta1
kind: AddressSource
metadata:
  # The controller creates an IPAddressPool of this name.
  name: lan
  namespace: metallb-system
spec:
  dhcp:
    spare: 2
    maximum: 32
  # Remove this if your network has no IPv6.
  routerPrefix:
    hosts: "::100-::1ff"
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata:
  name: lan
  namespace: metallb-system
spec:
  ipAddressPools: [lan]
---
apiVersion: v1
kind: Service
metadata:
  name: wiki
  namespace: default
  annotations:
    metallb.io/address-pool: lan
    # The name for the DHCP server. Default: wiki-default.
    troupe.dev/hostname: wiki
spec:
  type: LoadBalancer
  ipFamilyPolicy: PreferDualStack
  selector:
    app: web
  ports:
    - name: http
      port: 80
