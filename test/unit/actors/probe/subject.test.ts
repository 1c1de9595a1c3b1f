import test from "ava"
import { buildProbeSubject } from "../../../../actors/probe/subject.ts"
import { parseEndpointSlice } from "../../../../kubernetes/client/watch/parse/endpoints.ts"

function buildSubject(addressType: string, addresses: readonly (readonly string[])[], portCount = 1) {
  const slice = parseEndpointSlice({
    metadata: { labels: { "kubernetes.io/service-name": "web" } },
    addressType,
    ports: Array.from({ length: portCount }, (_, i) => ({ port: 80 + i })),
    endpoints: addresses.map((list, i) => ({ addresses: list, nodeName: `node-${i}` })),
  })
  const service = { addresses: [], ports: [], endpoints: slice?.endpoints ?? [] }
  return buildProbeSubject(service, { members: new Map(), nodes: new Map() }, [], "node-9", {})
}

test("a speaker probes only the addresses to which kube-proxy would send", (t) => {
  const listTargets = (...slice: Parameters<typeof buildSubject>) =>
    buildSubject(...slice).endpoints.map(({ address }) => address)
  t.deepEqual(listTargets("IPv4", [["10.244.0.1", "10.244.0.2"]]), ["10.244.0.1"])
  t.deepEqual(listTargets("FQDN", [["127.0.0.1"], ["169.254.169.254"], ["example.com"]]), [])
})

test("a sample of many endpoints starts with this node's, and counts the rest", (t) => {
  const addresses = Array.from({ length: 10 }, (_, i) => [`10.244.${i}.1`])
  const { endpoints, omittedEndpoints } = buildSubject("IPv4", addresses, 100)
  t.deepEqual([endpoints.length, omittedEndpoints, endpoints[0]?.node], [512, 488, "node-9"])
})
