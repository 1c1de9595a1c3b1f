import test from "ava"
import { type CachedService, createAnnouncerCache } from "../../../../actors/announcer/cache.ts"
import { findForwardingFaults } from "../../../../actors/node-health/forwarding.ts"
import type { EndpointSliceEntry, ParsedService } from "../../../../config/objects.ts"
import { ip, node, service } from "../../../support/announcer/objects.ts"

const nodeIps = { own: "192.0.2.1", other: "192.0.2.2" }
const pod = (nodeName: string) => ({ nodeName, addresses: ["10.244.0.1"] })
const hostPod = (nodeName: keyof typeof nodeIps) => ({ nodeName, addresses: [nodeIps[nodeName]] })

/** The node `own` announces a Service with these endpoints, and does not forward. */
function isReported(
  endpoints: readonly EndpointSliceEntry[],
  externalTrafficPolicy: ParsedService["externalTrafficPolicy"] = "Cluster",
  hasKubeProxy = true,
): boolean {
  const nodes = new Map(Object.entries(nodeIps).map(([name, own]) => [name, node(name, { internalIPs: [ip(own)] })]))
  const cache = { ...createAnnouncerCache(), nodes }
  const key = "default/web"
  const announcement = { pool: "a", ips: [ip("192.0.2.10")], layer2: { interfaces: "all", interfacesMissing: false } }
  cache.records.set(key, {
    service: service({ externalTrafficPolicy }),
    decided: [{ announcement }],
  } as unknown as CachedService)
  cache.endpoints.set(key, { key, endpoints })
  const health = hasKubeProxy ? ({ kind: "node-health", phase: "healthy", isKubeProxyUp: true } as const) : undefined
  const state = { config: { nodeName: "own" }, cache, bgp: { sessions: [], bfd: [] }, health }
  const addresses = () => [{ address: nodeIps.own, device: "eth0", cidr: `${nodeIps.own}/24` }]
  return findForwardingFaults(state, { addresses, isForwarding: () => false }).length > 0
}

test("a node that does not forward is reported for Pods, with or without kube-proxy", (t) => {
  for (const hasKubeProxy of [true, false]) {
    t.true(isReported([pod("own")], "Local", hasKubeProxy))
    t.true(isReported([pod("other")], "Cluster", hasKubeProxy))
  }
})

test("a node that does not forward is reported if kube-proxy sends some clients to another host", (t) => {
  t.true(isReported([hostPod("other")]))
  t.true(isReported([hostPod("own"), hostPod("other")]))
  t.true(isReported([{ addresses: ["203.0.113.1"] }]))
})

test("a node that answers all clients itself need not forward", (t) => {
  t.false(isReported([hostPod("own")]))
  t.false(isReported([{ addresses: [nodeIps.own] }]))
  t.false(isReported([hostPod("own"), hostPod("other"), pod("other")], "Local"))
  t.false(isReported([hostPod("own"), hostPod("other")], "Cluster", false))
})
