apiVersion: v1
items:
- apiVersion: troupe.dev/v1beta1
  kind: AddressSource
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"troupe.dev/v1beta1","kind":"AddressSource","metadata":{"annotations":{},"name":"lan","namespace":"metallb-system"},"spec":{"dhcp":{"maximum":32,"spare":2},"routerPrefix":{"hosts":"::100-::1ff"}}}
    creationTimestamp: "2027-01-05T05:00:04Z"
    generation: 1
    name: lan
    namespace: metallb-system
    resourceVersion: "226"
    uid: 0d3af893-cd18-47ab-932f-7ec288d17877
  spec:
    dhcp:
      maximum: 32
      spare: 2
    routerPrefix:
      hosts: ::100-::1ff
      prefixLength: 64
  status:
    conditions:
    - lastTransitionTime: "2027-01-05T05:00:28Z"
      message: 'The speaker cannot ask on node-3: eth0 is down.'
      reason: NoInterface
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-05T05:00:13Z"
      message: No lease is overdue.
      reason: Renewed
      status: "True"
      type: Renewed
    leases:
    - address: 192.0.2.136
      expires: "2027-01-05T17:00:13Z"
      hostname: wiki
      leaseSeconds: 43200
      mac: 02:ed:3e:18:d7:07
      server: 192.0.2.1
      slot: 0
    - address: 192.0.2.147
      expires: "2027-01-05T17:00:13Z"
      leaseSeconds: 43200
      mac: 02:9d:57:a8:b8:37
      server: 192.0.2.1
      slot: 1
    - address: 192.0.2.170
      expires: "2027-01-05T17:00:14Z"
      leaseSeconds: 43200
      mac: 02:9f:6c:f0:48:87
      server: 192.0.2.1
      slot: 2
    node: node-3
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    annotations:
      troupe.dev/keep-host-bits: ipv6=64
      troupe.dev/learned: '{"leases":[{"slot":0,"address":"192.0.2.136","server":"192.0.2.1"},{"slot":1,"address":"192.0.2.147","server":"192.0.2.1"},{"slot":2,"address":"192.0.2.170","server":"192.0.2.1"}]}'
    creationTimestamp: "2027-01-05T05:00:13Z"
    generation: 3
    labels:
      troupe.dev/address-source: lan
    name: lan
    namespace: metallb-system
    resourceVersion: "115"
    uid: 5ee4a846-79a2-45df-96fb-a0821d1b207d
  spec:
    addresses:
    - 192.0.2.136/32
    - 192.0.2.147/32
    - 192.0.2.170/32
    autoAssign: true
    avoidBuggyIPs: false
  status:
    assignedIPv4: 1
    assignedIPv6: 0
    availableIPv4: 2
    availableIPv6: 0
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    creationTimestamp: "2027-01-05T05:00:01Z"
    generation: 1
    name: routed
    namespace: metallb-system
    resourceVersion: "58"
    uid: 1aa792a7-fc64-4019-826e-f4dee523a66e
  spec:
    addresses:
    - 198.51.100.0/28
    - 2001:db8:2::1-2001:db8:2::f
    autoAssign: false
    avoidBuggyIPs: true
  status:
    assignedIPv4: 1
    assignedIPv6: 1
    availableIPv4: 14
    availableIPv6: 14
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    creationTimestamp: "2027-01-05T05:00:01Z"
    generation: 1
    name: segment
    namespace: metallb-system
    resourceVersion: "59"
    uid: 0689877e-de29-47e3-86aa-53183e66ea9d
  spec:
    addresses:
    - 192.0.2.200-192.0.2.219
    - 2001:db8:1::200-2001:db8:1::21f
    autoAssign: true
    avoidBuggyIPs: false
  status:
    assignedIPv4: 1
    assignedIPv6: 1
    availableIPv4: 19
    availableIPv6: 31
- apiVersion: v1
  data:
    assignments: |
      default/shop 198.51.100.1,2001:db8:2::1
      default/web 192.0.2.200,2001:db8:1::200
      default/wiki 192.0.2.136
    retention: 168h0m0s
  kind: ConfigMap
  metadata:
    creationTimestamp: "2027-01-05T05:00:03Z"
    labels:
      app.kubernetes.io/managed-by: troupe-controller
    name: troupe-address-retention
    namespace: metallb-system
    resourceVersion: "114"
    uid: 2980795b-b492-4cba-afb1-6dfe32de5eca
- apiVersion: v1
  data:
    report.lan: '{"node":"node-3","interfaceError":"eth0 is down.","subnets":[],"leases":[{"mac":"02:ed:3e:18:d7:07"},{"mac":"02:9d:57:a8:b8:37"},{"mac":"02:9f:6c:f0:48:87"}],"prefixProblem":"asking"}'
    requests: '[{"name":"lan","nodeSelectors":[],"within":["2001:db8::/32"],"dhcp":{"leases":[{"mac":"02:ed:3e:18:d7:07","address":"192.0.2.136","hostname":"wiki"},{"mac":"02:9d:57:a8:b8:37","address":"192.0.2.147"},{"mac":"02:9f:6c:f0:48:87","address":"192.0.2.170"}],"servers":["192.0.2.1"],"taken":["198.51.100.0/28","192.0.2.200/29","192.0.2.208/29","192.0.2.216/30","192.0.2.1/32","192.0.2.11/32","192.0.2.12/32","192.0.2.13/32"]},"routerPrefix":{"length":64,"routerGone":false},"failedNodes":["node-2","node-3"]}]'
  kind: ConfigMap
  metadata:
    creationTimestamp: "2027-01-05T05:00:04Z"
    labels:
      app.kubernetes.io/managed-by: troupe-controller
    name: troupe-address-sources
    namespace: metallb-system
    resourceVersion: "227"
    uid: 379700d5-7418-43d3-8dd0-eec4633f7841
- apiVersion: troupe.dev/v1beta1
  kind: SilentNodeReport
  metadata:
    creationTimestamp: "2027-01-05T05:00:21Z"
    generation: 15
    name: node-1
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: speaker-node-1
      uid: 4adabb74-fe8a-4a39-b784-85d102fba30e
    resourceVersion: "210"
    uid: 057cd1f0-328c-4fc7-8a8c-3aebbf3ca787
  spec:
    answered:
    - node-2
    node: node-1
    renewTime: "2027-01-05T05:00:27.940000Z"
    silent:
    - forMilliseconds: 6828
      node: node-3
- apiVersion: troupe.dev/v1beta1
  kind: SilentNodeReport
  metadata:
    creationTimestamp: "2027-01-05T05:00:21Z"
    generation: 15
    name: node-2
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: speaker-node-2
      uid: a5420752-3dea-4377-abde-63fbf2167ad4
    resourceVersion: "215"
    uid: 4b587e55-b980-4d52-a845-9c222a8dfc87
  spec:
    answered:
    - node-1
    node: node-2
    renewTime: "2027-01-05T05:00:27.947000Z"
    silent:
    - forMilliseconds: 6836
      node: node-3
- apiVersion: troupe.dev/v1beta1
  kind: SilentNodeReport
  metadata:
    creationTimestamp: "2027-01-05T05:00:22Z"
    generation: 14
    name: node-3
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: speaker-node-3
      uid: e3e7f96f-1bdb-4b3c-b337-bc29efd09bb7
    resourceVersion: "225"
    uid: ef673cb8-6455-4249-9118-5c2a35d0935c
  spec:
    answered: []
    node: node-3
    renewTime: "2027-01-05T05:00:28.104000Z"
    silent:
    - forMilliseconds: 5591
      node: node-1
    - forMilliseconds: 5591
      node: node-2
- apiVersion: troupe.dev/v1beta1
  kind: BGPSessionState
  metadata:
    creationTimestamp: "2027-01-05T05:00:05Z"
    generation: 1
    labels:
      troupe.dev/node: node-1
      troupe.dev/peer: router
    name: node-1.router
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: speaker-node-1
      uid: 4adabb74-fe8a-4a39-b784-85d102fba30e
    resourceVersion: "93"
    uid: c33fcfc1-8357-4719-b2fb-edb4cde5e464
  spec: {}
  status:
    bfdStatus: N/A
    bgpStatus: Established
    establishedSince: "2027-01-05T05:00:04Z"
    node: node-1
    peer: 192.0.2.1
    peerName: router
- apiVersion: troupe.dev/v1beta1
  kind: BGPSessionState
  metadata:
    creationTimestamp: "2027-01-05T05:00:05Z"
    generation: 1
    labels:
      troupe.dev/node: node-2
      troupe.dev/peer: router
    name: node-2.router
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: speaker-node-2
      uid: a5420752-3dea-4377-abde-63fbf2167ad4
    resourceVersion: "95"
    uid: 7e114896-0dbf-445a-8365-9dd9c2b2131f
  spec: {}
  status:
    bfdStatus: N/A
    bgpStatus: Established
    establishedSince: "2027-01-05T05:00:04Z"
    node: node-2
    peer: 192.0.2.1
    peerName: router
- apiVersion: troupe.dev/v1beta1
  kind: BGPSessionState
  metadata:
    creationTimestamp: "2027-01-05T05:00:05Z"
    generation: 1
    labels:
      troupe.dev/node: node-3
      troupe.dev/peer: router
    name: node-3.router
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: speaker-node-3
      uid: e3e7f96f-1bdb-4b3c-b337-bc29efd09bb7
    resourceVersion: "160"
    uid: 6b59f0b8-ebbc-4dd2-907e-f46f47c32bdd
  spec: {}
  status:
    bfdStatus: N/A
    bgpStatus: Connect
    failure: notification
    lastError: no message from the peer within the hold time; sent NOTIFICATION Hold
      Timer Expired
    node: node-3
    notification:
      code: 4
      direction: sent
      subcode: 0
    notificationTime: "2027-01-05T05:00:25Z"
    peer: 192.0.2.1
    peerName: router
kind: List
metadata:
  resourceVersion: ""
