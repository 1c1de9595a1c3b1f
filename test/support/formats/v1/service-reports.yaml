apiVersion: v1
items:
- apiVersion: troupe.dev/v1beta1
  kind: ServiceReport
  metadata:
    creationTimestamp: "2027-01-05T05:04:19Z"
    generation: 1
    name: node-1
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: speaker-node-1
      uid: 7aaef2d1-fed3-4692-8a67-9bf31ab2bd9a
    resourceVersion: "76"
    uid: 0e938019-b8aa-4d4a-85a4-7fdbfc1644f7
  spec:
    findings:
    - message: 'default/shop does not answer at 198.51.100.1 and 2001:db8:2::1: the
        BGP session to router (192.0.2.1) is down, probably because the router has
        shut down the session'
      name: shop
      namespace: default
      nodes: 2
      reason: NoSession
      uid: 4b875d91-1862-467b-bc76-4bc943ab0731
    node: node-1
    renewTime: "2027-01-05T05:04:19.719000Z"
- apiVersion: troupe.dev/v1beta1
  kind: ServiceReport
  metadata:
    creationTimestamp: "2027-01-05T05:04:19Z"
    generation: 1
    name: node-2
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: speaker-node-2
      uid: 8e9dce87-8a7b-495f-965c-e40ea92e3caf
    resourceVersion: "75"
    uid: a5ef80da-ef9a-4a70-90c1-75a2d6bf7ff4
  spec:
    findings:
    - message: 'default/shop does not answer at 198.51.100.1 and 2001:db8:2::1: the
        BGP session to router (192.0.2.1) is down, probably because the router has
        shut down the session'
      name: shop
      namespace: default
      nodes: 2
      reason: NoSession
      uid: 4b875d91-1862-467b-bc76-4bc943ab0731
    node: node-2
    renewTime: "2027-01-05T05:04:19.614000Z"
kind: List
metadata:
  resourceVersion: ""
