import test from "ava"
import * as fc from "fast-check"
import { parseNamespace, parseNode, parseSpeakerPod } from "../../../../kubernetes/client/watch/parse/cluster.ts"
import { parseEndpointSlice } from "../../../../kubernetes/client/watch/parse/endpoints.ts"
import { parseResource } from "../../../../kubernetes/client/watch/parse/resource.ts"
import { parseService } from "../../../../kubernetes/client/watch/parse/service.ts"
import { isObject } from "../../../../common/json.ts"
import { isNightly } from "../../../support/requires.ts"
import {
  configurationCollections,
  createResourceParser,
} from "../../../../kubernetes/client/watch/parse/configuration.ts"

test("a Service is converted to facts", (t) => {
  const facts = parseService({
    metadata: {
      name: "web",
      namespace: "shop",
      uid: "u1",
      resourceVersion: "7",
      labels: { app: "web" },
      annotations: { "metallb.io/address-pool": "blue" },
    },
    spec: {
      type: "LoadBalancer",
      loadBalancerClass: "metallb",
      loadBalancerIP: "",
      clusterIP: "10.96.0.7",
      clusterIPs: ["10.96.0.7", "fd00::7"],
      ipFamilies: ["IPv4", "IPv6"],
      ipFamilyPolicy: "PreferDualStack",
      externalTrafficPolicy: "Local",
      selector: { app: "web" },
      ports: [{ name: "http", port: 80, targetPort: "web", protocol: "TCP", nodePort: 30080 }, { port: 53 }],
    },
    status: { loadBalancer: { ingress: [{ ip: "192.168.1.1", ipMode: "VIP" }, { hostname: "elsewhere" }] } },
  })

  t.deepEqual(facts, {
    key: "shop/web",
    hasStrayFields: true,
    namespace: "shop",
    name: "web",
    uid: "u1",
    resourceVersion: "7",
    labels: { app: "web" },
    annotations: { "metallb.io/address-pool": "blue" },
    type: "LoadBalancer",
    loadBalancerClass: "metallb",
    clusterIPs: ["10.96.0.7", "fd00::7"],
    ipFamilies: ["IPv4", "IPv6"],
    ipFamilyPolicy: "PreferDualStack",
    externalTrafficPolicy: "Local",
    selector: { app: "web" },
    ports: [
      { protocol: "TCP", port: 80 },
      { protocol: "TCP", port: 53 },
    ],
    portNames: ["http", ""],
    ingress: [{ ip: "192.168.1.1" }, { ip: "" }],
  })
})

test("an address in a Service's status gets its canonical spelling, and an invalid one stays as it is", (t) => {
  const ingress = [{ ip: "2001:DB8:1:0::0010" }, { ip: "010.0.0.1" }]
  t.deepEqual(parseService({ status: { loadBalancer: { ingress } } }).ingress, [
    { ip: "2001:db8:1::10" },
    { ip: "010.0.0.1" },
  ])
})

test("a Service keeps what decides which Pod kube-proxy chooses for whom", (t) => {
  const spec = {
    ports: [{ name: "web", port: 80 }],
    sessionAffinity: "ClientIP",
    loadBalancerSourceRanges: ["10.0.0.0/8"],
  }
  t.like(parseService({ spec }), { portNames: ["web"], hasAffinity: true, sourceRanges: ["10.0.0.0/8"] })
})

test("a slice belongs to the Service its label names; absent conditions stay absent", (t) => {
  const slice = {
    metadata: { name: "web-x1", namespace: "shop", labels: { "kubernetes.io/service-name": "web" } },
    ports: [
      { port: 8080 },
      { protocol: "TCP", port: 8443 },
      { name: "dns", protocol: "UDP", port: 53 },
      { protocol: "TCP" },
    ],
    endpoints: [
      { addresses: ["10.0.0.1"], nodeName: "n1", conditions: { ready: true, serving: true, terminating: false } },
      { addresses: ["10.0.0.2"], conditions: {}, hints: { forZones: [{ name: "a" }] } },
      { addresses: ["10.0.0.3"], nodeName: "n2", conditions: { ready: false }, hints: { forNodes: [{ name: "n2" }] } },
    ],
  }
  const ports = [
    { name: "", protocol: "TCP", port: 8080 },
    { name: "", protocol: "TCP", port: 8443 },
    { name: "dns", protocol: "UDP", port: 53 },
  ]
  t.deepEqual(parseEndpointSlice(slice), {
    service: "shop/web",
    endpoints: [
      { addresses: ["10.0.0.1"], nodeName: "n1", ports, ready: true, serving: true },
      { addresses: ["10.0.0.2"], ports, hintedZones: ["a"] },
      { addresses: ["10.0.0.3"], nodeName: "n2", ports, hintedZones: [], ready: false },
    ],
  })
  const before = parseEndpointSlice(slice)
  t.is(parseEndpointSlice(slice, before)?.endpoints[1]?.ports, before?.endpoints[0]?.ports, "equal ports are shared")
  t.is(parseEndpointSlice({ ...slice, ports: [] }, before)?.endpoints[0]?.ports, undefined)
  t.is(parseEndpointSlice({ ...slice, metadata: { name: "x", namespace: "shop" } }), undefined)
})

test("a Node's facts have its labels, internal addresses and network availability", (t) => {
  const node = (status: string) =>
    parseNode({
      metadata: { name: "n1", labels: { zone: "a" } },
      status: {
        addresses: [
          { type: "Hostname", address: "n1" },
          { type: "InternalIP", address: "10.0.0.1" },
          { type: "InternalIP", address: "FD00::1" },
          { type: "ExternalIP", address: "203.0.113.1" },
        ],
        conditions: [
          { type: "Ready", status: "True" },
          { type: "NetworkUnavailable", status },
        ],
      },
    })
  t.deepEqual(node("True") as unknown, {
    name: "n1",
    labels: { zone: "a" },
    networkUnavailable: true,
    internalIPs: ["10.0.0.1", "fd00::1"],
    externalIPs: ["203.0.113.1"],
  })
  t.false(node("False").networkUnavailable)

  const tainted = (taints: unknown) => parseNode({ metadata: { name: "n1" }, spec: { taints: taints as [] } }).taints
  t.is(tainted([]), undefined)
  t.deepEqual(
    tainted([
      { key: "troupe.dev/drain", effect: "NoSchedule" },
      { key: "b", value: "v", effect: "NoExecute", timeAdded: "2026-01-01T00:00:00Z" },
      { key: "b", value: "v", effect: "NoSchedule" },
    ]),
    [
      { key: "b", value: "v", effect: "NoExecute" },
      { key: "b", value: "v", effect: "NoSchedule" },
      { key: "troupe.dev/drain", value: "", effect: "NoSchedule" },
    ],
  )

  t.is(parseSpeakerPod({ metadata: { name: "speaker-x" }, status: { phase: "Pending" } }), undefined)
})

test("malformed objects never throw", async (t) => {
  const branch = fc.object({
    key: fc.constantFrom(
      "metadata",
      "spec",
      "status",
      "name",
      "labels",
      "conditions",
      "endpoints",
      "ports",
      "ingress",
      "addresses",
      "loadBalancer",
      "kubernetes.io/service-name",
    ),
    maxDepth: 5,
  })
  await fc.assert(
    fc.property(branch, (object) => {
      const value = isObject(object) ? object : {}
      for (const translate of [parseService, parseEndpointSlice, parseNode, parseNamespace, parseSpeakerPod])
        translate(value)
      parseResource(value, "IPAddressPool")
    }),
    { numRuns: isNightly ? 2000 : 300 },
  )
  t.pass()
})

test("a BGPPeer keeps a field that an older CRD hides, until somebody changes the peer", (t) => {
  const parse = createResourceParser(configurationCollections("lb").peers)
  const peer = (resourceVersion: string, more = {}) => ({
    metadata: { name: "router", resourceVersion },
    spec: { myASN: 1, peerASN: 2, peerAddress: "192.0.2.1", ...more },
  })
  const first = parse(peer("7", { dualStackAddressFamily: true }), undefined)
  t.like(parse(peer("7"), first), { spec: { dualStackAddressFamily: true } })
  t.notDeepEqual(parse(peer("8"), first), first)
})
