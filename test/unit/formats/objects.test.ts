// What the daemons keep in Kubernetes: our custom resources, the annotations that we write, and the exchange of AddressSources.
import test from "ava"
import { parse } from "yaml"
import { getObjectAt } from "../../../common/json.ts"
import { decodeReport, decodeRequests } from "../../../config/address-source/exchange.ts"
import { compileSource, parseSourceStatus } from "../../../config/address-source/source.ts"
import { compileConfiguration } from "../../../config/compile.ts"
import { validateSchema } from "../../../config/resources/check.ts"
import { hasNewerRecord, readLearned } from "../../../decisions/address-source/plan.ts"
import { parseServiceReport, parseSilentNodeReport } from "../../../kubernetes/client/watch/parse/reports.ts"
import type { ApiObject } from "../../../kubernetes/objects.ts"
import { bgpSessionStateCrd } from "../../../kubernetes/resources/bgp-session-state.ts"
import { readSample } from "../../support/formats/samples.ts"

const objects = ["objects.yaml", "service-reports.yaml"].flatMap(
  (name) => (parse(readSample(name)) as { items: ApiObject[] }).items,
)
const find = (kind: string, name: string) =>
  objects.find((object) => object["kind"] === kind && object.metadata?.name === name) as ApiObject
const exchange = getObjectAt(find("ConfigMap", "troupe-address-sources"), "data") as Record<string, string>
const annotations = find("IPAddressPool", "lan").metadata?.annotations ?? {}

test("an AddressSource of version 1 is read whole, with its requests, its report and its pool's record", (t) => {
  const { spec, status } = find("AddressSource", "lan")
  t.like(compileSource({ name: "lan", spec }), { ok: true, value: { spec } })
  t.deepEqual<unknown, unknown>(parseSourceStatus(status), status)
  t.deepEqual(decodeRequests(exchange), JSON.parse(exchange["requests"] ?? ""))
  t.deepEqual(decodeReport(exchange, "lan"), JSON.parse(exchange["report.lan"] ?? ""))
  t.deepEqual(readLearned({ annotations }), JSON.parse(annotations["troupe.dev/learned"] ?? ""))
  t.false(hasNewerRecord({ annotations }))
})

test("the speakers' reports of version 1 are read whole", (t) => {
  const silent = parseSilentNodeReport(find("SilentNodeReport", "node-1"))
  t.deepEqual([...(silent?.silentForMs.keys() ?? [])], ["node-3"])
  const reports = objects.filter((object) => object["kind"] === "ServiceReport")
  const findings = reports.flatMap((report) => parseServiceReport(report)?.findings)
  t.is(findings.length, reports.flatMap(({ spec }) => getObjectAt(spec)["findings"]).length)
  t.like(findings[0], { service: "default/shop", reason: "NoSession" })

  const { status } = find("BGPSessionState", "node-1.router")
  const schema = bgpSessionStateCrd.versions[0]?.properties["status"] as Parameters<typeof validateSchema>[0]
  t.deepEqual<unknown, unknown>(validateSchema(schema, status, "status"), { ok: true, value: status })
})

test("an unknown choice costs only the field or the item that holds it", (t) => {
  const leases = [{ mac: "a", address: "192.0.2.9", problem: { kind: "of-a-later-version" } }]
  t.deepEqual(decodeReport({ "report.lan": JSON.stringify({ node: "a", leases, prefixProblem: "later" }) }, "lan"), {
    node: "a",
    leases: [{ mac: "a", address: "192.0.2.9" }],
  })

  const finding = { namespace: "a", name: "b", uid: "c", reason: "NoReply", message: "" }
  const spec = { node: "a", renewTime: "2027-01-01T00:00:00Z", findings: [{ ...finding, reason: "Later" }, finding] }
  t.deepEqual(
    parseServiceReport({ spec })?.findings.map(({ reason }) => reason),
    ["NoReply"],
  )
})

test("an unknown annotation makes no stored object invalid", (t) => {
  const names = ["later", "import-later", "as-path-prepend", "exclude-later", "peer-later-from"]
  const common = {
    name: "a",
    labels: {},
    annotations: { ...annotations, ...Object.fromEntries(names.map((name) => [`troupe.dev/${name}`, "?"])) },
  }
  const compiled = compileConfiguration({
    pools: [{ ...common, spec: { addresses: ["192.0.2.0/28"] } }],
    l2Advertisements: [{ ...common, spec: {} }],
    bgpAdvertisements: [{ ...common, spec: {} }],
    peers: [{ ...common, spec: { myASN: 64_512, peerASN: 64_513, peerAddress: "192.0.2.99" } }],
    bfdProfiles: [{ ...common, spec: {} }],
    communities: [{ ...common, spec: {} }],
    nodes: [],
    namespaces: [],
  })
  t.deepEqual(compiled.ok || compiled.error, true)
})
