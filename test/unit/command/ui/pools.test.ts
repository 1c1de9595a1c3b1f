import test from "ava"
import { buildDiagnosisIndex } from "../../../../command/admin/diagnose/diagnosis-index.ts"
import { resourceListings } from "../../../../command/cli/commands/get-tables.ts"
import { buildViewModel } from "../../../../command/ui/model/build-view-model.ts"
import type { JsonObject } from "../../../../common/json.ts"
import { installNamespace, options, pool, resource, service, set } from "../../../support/cli/small-cluster.ts"

const build = (...objects: readonly JsonObject[]) =>
  buildViewModel(set(resource("L2Advertisement", "all"), ...objects), {
    cluster: "",
    ...options,
    atMs: 0,
    isListing: true,
    answering: new Map(),
    subnets: new Map(),
  })
const counted = (object: JsonObject, assignedIPv4: number, availableIPv4: number) => ({
  ...object,
  status: { assignedIPv4, availableIPv4, assignedIPv6: 0, availableIPv6: 0 },
})
const web = service("web", { ip: "10.0.0.1", pool: "used" })
const used = counted(pool("used", ["10.0.0.0/29"]), 1, 7)

test("of two pools that overlap, the one that the controller ignores is blamed, and not counted", (t) => {
  const model = build(pool("added", ["10.0.0.0/28"]), used, web)
  t.like(model.pools, [
    { name: "added", ignored: true, usage: [] },
    { name: "used", usage: [{ assigned: 1, free: 7 }], notes: [] },
  ])
  t.regex(model.pools[0]?.notes.join() ?? "", /ignores this pool.*in pool "added" overlaps/)
  t.like(
    resourceListings.pool(model, () => true, []),
    [{ columns: { FREE: "ignored" } }, { columns: { FREE: "7" } }],
  )
})

test("beside a pool that is ignored, a refused request is still found, and a pending Service hears of the pools", (t) => {
  const annotations = { "troupe.dev/additional-ips": "10.9.0.1" }
  const services = [service("web", { ip: "10.0.0.1", pool: "used", annotations }), service("new")]
  function predict(...pools: readonly JsonObject[]) {
    const index = buildDiagnosisIndex({
      ...options,
      objects: set(...pools, ...services),
      statuses: [],
      silent: new Map(),
      nowMs: 0,
    })
    return ["web", "new"].map((name) => index.listInputs(`default/${name}`)[0]?.allocation)
  }
  const [running, pending] = predict(pool("added", ["10.0.0.0/28"]), used)
  t.deepEqual(running, predict(used)[0])
  t.regex(JSON.stringify(running), /10\.9\.0\.1/)
  t.is(pending?.kind, "no-valid-pools")
})

test("while the pools are invalid, a Service of a pool that was deleted is not said to lose its address", (t) => {
  const kept = service("kept", { ip: "10.0.1.1", pool: "deleted" })
  const objects = set(pool("added", ["10.0.0.0/28"]), pool("renamed", ["10.0.1.0/29"]), used, kept)
  const index = buildDiagnosisIndex({ ...options, objects, statuses: [], silent: new Map(), nowMs: 0 })
  t.is(index.listInputs("default/kept")[0]?.allocation.kind, "no-valid-pools")
})

test("a pool that an edit has made overlap has the counts of its earlier version", (t) => {
  const other = service("other", { ip: "10.0.1.1", pool: "edited" })
  for (const range of ["10.0.0.0/28", "10.0.0.0/30"]) {
    const { pools } = build(counted(pool("edited", [range]), 1, 3), used, web, other)
    t.like(
      pools,
      [
        { ignored: true, usage: [{ assigned: 1, free: 3 }] },
        { name: "used", notes: [] },
      ],
      range,
    )
  }
})

test("reserved and excluded addresses are marked, and the counts add up to the pool's size", (t) => {
  const annotations = {
    "troupe.dev/reservations": "a/dns=10.0.0.2, a/b=10.0.0.4",
    "troupe.dev/exclude": "10.0.0.0-10.0.0.3",
  }
  const [model] = build({ ...used, metadata: { name: "used", namespace: installNamespace, annotations } }, web).pools
  t.like(model?.usage, [{ size: 8, assigned: 1, reserved: 2, excluded: 2, free: 3 }])
  t.deepEqual(
    model?.ranges[0]?.marks?.map(({ offset, kind }) => `${offset} ${kind}`),
    ["0 excluded", "2 reserved", "3 excluded", "4 reserved"],
  )
})

test("the session of a dead speaker has no old error as its cause", (t) => {
  const labels = { component: "speaker" }
  const pod = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "s", namespace: installNamespace, labels },
    spec: { nodeName: "n1" },
  }
  const session = {
    apiVersion: "troupe.dev/v1alpha1",
    kind: "BGPSessionState",
    metadata: { name: "s", namespace: installNamespace },
    status: { node: "n1", peer: "tor", bgpStatus: "Established", lastError: "received NOTIFICATION" },
  }
  const findError = (status: string) =>
    build({ ...pod, status: { conditions: [{ type: "Ready", status }] } }, session).sessions[0]?.lastError
  t.deepEqual(["True", "False"].map(findError), ["received NOTIFICATION", undefined])
})
