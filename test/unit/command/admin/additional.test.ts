// What the commands say about a Service with additional addresses.
import test from "ava"
import { reconstructMoment } from "../../../../actors/history/moment.ts"
import { buildDiagnosisIndex } from "../../../../command/admin/diagnose/diagnosis-index.ts"
import { findServiceFaults } from "../../../../command/admin/health/services.ts"
import { parseClusterObjects } from "../../../../command/admin/manifests/parse-objects.ts"
import { planChanges } from "../../../../command/admin/planning/plan.ts"
import { listRefusedServices } from "../../../../command/cli/cleanup/refused-services.ts"
import { buildViewModel } from "../../../../command/ui/model/build-view-model.ts"
import { splitService } from "../../../../command/ui/model/parts.ts"
import type { JsonObject } from "../../../../common/json.ts"
import * as small from "../../../support/cli/small-cluster.ts"

const { installNamespace, options, resource, set } = small
const marks = { "troupe.dev/allow-additional-ips": "true" }
const allowing = (name: string, range: string) => ({
  ...small.pool(name, [range]),
  metadata: { name, namespace: installNamespace, annotations: marks },
})
const base = [
  ...small.machines,
  small.endpoints("web", "n1"),
  small.peer("router"),
  allowing("lan", "10.0.0.0/24"),
  allowing("wan", "10.1.0.0/24"),
  allowing("dark", "10.2.0.0/24"),
  resource("L2Advertisement", "l2", { ipAddressPools: ["lan"] }),
  resource("BGPAdvertisement", "bgp", { ipAddressPools: ["wan"] }),
]
const web = (main: string, additional: readonly string[], shown = [main, ...additional]) => ({
  ...small.service("web", {
    annotations: { "metallb.io/loadBalancerIPs": main, "troupe.dev/additional-ips": additional.join() },
  }),
  status: { loadBalancer: { ingress: shown.map((ip) => ({ ip })) } },
})
const plan = (before: JsonObject, after: JsonObject) =>
  planChanges(set(...base, before), [small.manifest(after)], options)

test("plan shows that a renumbering keeps the old route, and that retiring the address stops it", (t) => {
  const listRoutes = (before: JsonObject, after: JsonObject) =>
    plan(before, after).services.flatMap(({ announcements, additional = [] }) =>
      [announcements, ...additional].flatMap(({ bgp }) => [
        ...bgp.starts.map(({ prefix }) => `+${prefix}`),
        ...bgp.stops.map(({ prefix }) => `-${prefix}`),
      ]),
    )
  const both = web("10.1.0.2", ["10.1.0.1"])
  t.deepEqual(listRoutes(web("10.1.0.1", []), both), ["+10.1.0.2/32"])
  t.deepEqual(listRoutes(both, web("10.1.0.2", [])), ["-10.1.0.1/32"])
})

test("plan names a refused address, and notices a change of an additional address's pool", (t) => {
  const { errors } = plan(web("10.0.0.1", []), web("10.0.0.1", ["10.9.0.1"]))
  t.regex(errors[0]?.text ?? "", /additional address "10\.9\.0\.1": it is in no pool/)
  const { services } = plan(
    web("10.0.0.1", ["10.1.0.1"]),
    resource("BGPAdvertisement", "bgp", { ipAddressPools: ["dark"] }),
  )
  t.like(services, [{ announcements: { changes: false }, additional: [{ address: "10.1.0.1", changes: true }] }])
})

test("status names an additional address that nothing announces, and one that is refused", (t) => {
  const objects = set(...base, web("10.0.0.1", ["10.2.0.1", "bad"], ["10.0.0.1", "10.2.0.1"]))
  const state = {
    ...options,
    objects,
    statuses: [],
    silent: new Map(),
    hasController: true,
    hasAllPods: true,
    nowMs: 0,
  }
  const lines = findServiceFaults(buildDiagnosisIndex(state), ["default/web"]).map(({ line }) => line)
  t.is(lines.filter((line) => line.includes('additional address "bad"')).length, 1)
  t.is(lines.filter((line) => line.includes("does not answer at 10.2.0.1")).length, 1)
  t.false(lines.some((line) => line.includes("at 10.0.0.1")))
})

test("the screens show each address on its own node", (t) => {
  const reported = (node: string, annotations = {}) => ({
    ...resource("ServiceL2Status", node),
    metadata: { name: node, namespace: installNamespace, annotations },
    status: { node, serviceNamespace: "default", serviceName: "web" },
  })
  const statuses = [reported("n1"), reported("n2", { "troupe.dev/additional-ip": "10.0.0.2" })]
  const status = { conditions: [{ type: "Ready", status: "True" }] }
  const ready = small.nodes.map((node) => ({ ...small.speaker(node), status }))
  const objects = set(...base, ...ready, web("10.0.0.1", ["10.0.0.2", "10.0.0.3"]), ...statuses)
  const view = { ...options, cluster: "test", atMs: 0, subnets: new Map(), answering: new Map() }
  const [service] = buildViewModel(objects, view).services
  t.deepEqual(
    service?.parts?.map(({ addresses, layer2 }) => `${addresses.join()} ${layer2.join()}`),
    ["10.0.0.1 n1", "10.0.0.2 n2", "10.0.0.3 "],
  )
  t.regex(service?.problem ?? "", /^10\.0\.0\.3: /)
  t.deepEqual(service && splitService(service).map(({ problem }) => problem !== undefined), [false, false, true])
})

test("cleanup lists the Services with additional addresses", (t) => {
  const cluster = parseClusterObjects(set(...base, web("10.0.0.1", ["10.1.0.1"])), installNamespace)
  t.regex(listRefusedServices(cluster).join("\n"), /additional-ips from:\n {2}default\/web \(10\.1\.0\.1\)/)
})

test("the past has no address that the Service had retired", (t) => {
  const entries = [["10.0.0.2", "10.0.0.1"], ["10.0.0.2"]].map(
    (ips, atMs) =>
      ({
        type: "address-assigned",
        by: "controller",
        component: "controller",
        service: "default/web",
        ips,
        atMs,
      }) as const,
  )
  const listUsers = (atMs: number) => reconstructMoment(entries, [], atMs).addresses.get("10.0.0.1")?.services
  t.deepEqual([listUsers(0), listUsers(1)], [["default/web"], []])
})
