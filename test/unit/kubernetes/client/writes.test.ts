import test, { type ExecutionContext } from "ava"
import type { ServiceStatusWrite } from "../../../../config/cluster-api.ts"
import type { ParsedService } from "../../../../config/objects.ts"
import { createClusterApi } from "../../../../kubernetes/client/cluster-api.ts"
import { parseService } from "../../../../kubernetes/client/watch/parse/service.ts"
import { getObjectAt } from "../../../../common/json.ts"
import { withServiceStatus } from "../../../../kubernetes/client/writers/status-write.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import {
  connectTo,
  fakeApi,
  accelerated,
  json,
  memoryLog,
  type Request,
  status,
} from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"

const services = "/api/v1/services"
const web = {
  metadata: { name: "web", namespace: "shop", annotations: { theirs: "kept", ours: "old" }, finalizers: ["theirs/x"] },
  spec: { type: "LoadBalancer", ports: [{ port: 80, nodePort: 30080 }] },
  status: { conditions: [{ type: "theirs" }], loadBalancer: { ingress: [{ ip: "192.168.1.1", ipMode: "VIP" }] } },
}
const isPut = ({ method }: Request) => method === "PUT"

async function start(t: ExecutionContext, { watching = true } = {}) {
  const fake = await fakeApi()
  fake.put(services, web)
  const time = accelerated(20)
  const cluster = await connectTo(fake, { time })
  const api = createClusterApi(cluster, { namespace: "metallb-system", log: memoryLog(), time })
  t.teardown(async () => {
    await api.stop()
    await cluster.close()
    await fake.close()
  })
  let seen: ParsedService | undefined
  if (watching) {
    await new Promise<void>((resolve) =>
      api.watch({ services: true }, { service: (_, facts) => (seen = facts), synced: resolve }),
    )
  }
  const wanted = (more: Partial<ServiceStatusWrite> = {}): ServiceStatusWrite => ({
    key: "shop/web",
    uid: "uid-web",
    resourceVersion: seen?.resourceVersion ?? "101",
    ingress: ["192.168.1.1", "fd00::1"],
    annotations: { "metallb.io/ip-allocated-from-pool": "blue", ours: undefined },
    ...more,
  })
  return { fake, api, cluster, wanted, facts: () => seen }
}

test("one status PUT keeps the fields of unchanged addresses, and adds and removes annotations", async (t) => {
  const { fake, api, wanted } = await start(t)
  fake.intercept(isPut, (response, socket) => {
    const body = JSON.parse(fake.requests.findLast(isPut)?.body ?? "{}") as { metadata: object }
    json({ ...body, metadata: { ...body.metadata, resourceVersion: "555" } })(response, socket)
  })
  t.deepEqual(await api.writeServiceStatus(wanted()), { kind: "written", resourceVersion: "555" })
  const puts = fake.requests.filter(({ method }) => method !== "GET")
  t.is(puts.length, 1)
  t.is(puts[0]?.url.pathname, "/api/v1/namespaces/shop/services/web/status")
  t.deepEqual(JSON.parse(puts[0]?.body ?? ""), {
    apiVersion: "v1",
    kind: "Service",
    metadata: {
      ...web.metadata,
      uid: "uid-web",
      resourceVersion: wanted().resourceVersion,
      annotations: { theirs: "kept", "metallb.io/ip-allocated-from-pool": "blue" },
    },
    spec: web.spec,
    status: {
      conditions: [{ type: "theirs" }],
      loadBalancer: { ingress: [{ ip: "192.168.1.1", ipMode: "VIP" }, { ip: "fd00::1" }] },
    },
  })

  // The watch has not delivered the write yet, and the next decision builds on it.
  fake.intercept(isPut, json({ metadata: { name: "web", uid: "uid-web", resourceVersion: "556" } }))
  const next = await api.writeServiceStatus(wanted({ resourceVersion: "555", ingress: [] }))
  t.deepEqual(next, { kind: "written", resourceVersion: "556" })
  const second = JSON.parse(fake.requests.findLast(isPut)?.body ?? "") as { status: object; metadata: object }
  t.deepEqual(second.status, { conditions: [{ type: "theirs" }], loadBalancer: {} })
  t.like(second.metadata, { resourceVersion: "555" })
})

test("nothing is sent for a decision on an older version or on another Service of that name", async (t) => {
  const { fake, api, wanted, facts } = await start(t)
  const old = wanted()
  fake.put(services, { ...web, spec: { type: "ClusterIP" } })
  await until(() => facts()?.type === "ClusterIP", "the newer version")
  t.deepEqual(await api.writeServiceStatus(old), { kind: "conflict" })
  t.deepEqual(await api.writeServiceStatus(wanted({ uid: "another" })), { kind: "gone" })
  t.false(fake.requests.some(isPut))
})

test("API responses map to write outcomes", async (t) => {
  const { fake, api, wanted } = await start(t)
  const outcome = (answer: ReturnType<typeof status>) => {
    fake.intercept(isPut, answer)
    return api.writeServiceStatus(wanted())
  }
  t.deepEqual(await outcome(status(409, "Conflict", "the object has been modified")), { kind: "conflict" })
  t.deepEqual(await outcome(status(404, "NotFound", "services not found")), { kind: "gone" })
  const denial = 'admission webhook "policy.example.com" denied the request'
  for (const code of [409, 503])
    t.deepEqual(await outcome(status(code, "", denial)), { kind: "failed", message: denial, isRefusal: true })
  t.deepEqual(await outcome(status(403, "Forbidden", "services/status is forbidden")), {
    kind: "failed",
    message: "services/status is forbidden",
    isRefusal: true,
  })
  t.deepEqual(await outcome(status(429, "TooManyRequests", "slow down", { "retry-after": "3" })), {
    kind: "failed",
    message: "slow down",
    retryAfterMs: 3000,
    isOutage: true,
  })
  t.deepEqual(await outcome((_, socket) => socket.resetAndDestroy()), {
    kind: "failed",
    message: `the connection to ${fake.url} broke`,
    isOutage: true,
  })
})

test("without a watch the Service is read first", async (t) => {
  const { fake, api, wanted } = await start(t, { watching: false })
  fake.intercept(
    ({ url }) => url.pathname === "/api/v1/namespaces/shop/services/web",
    json({ ...web, metadata: { ...web.metadata, uid: "uid-web", resourceVersion: "101" } }),
  )
  t.deepEqual(await api.writeServiceStatus(wanted()), { kind: "written", resourceVersion: "101" })
  fake.intercept(
    ({ url }) => url.pathname === "/api/v1/namespaces/shop/services/other",
    status(404, "NotFound", 'services "other" not found'),
  )
  t.deepEqual(await api.writeServiceStatus(wanted({ key: "shop/other" })), { kind: "gone" })
})

test("the same address in another spelling is the same entry", (t) => {
  const service = { status: { loadBalancer: { ingress: [{ ip: "FD00::0001", ipMode: "VIP" }] } } }
  const write = { key: "shop/web", uid: "", resourceVersion: "", ingress: ["fd00::1"], annotations: {} }
  t.like(withServiceStatus(service, write, 0), {
    status: { loadBalancer: { ingress: [{ ip: "FD00::0001", ipMode: "VIP" }] } },
  })
})

test("conditions are added and removed beside foreign ones, and lastTransitionTime follows the status", (t) => {
  const theirs = { type: "theirs", status: "True", reason: "Theirs", message: "", lastTransitionTime: "then" }
  const write = (conditions: ServiceStatusWrite["conditions"]): ServiceStatusWrite =>
    omitUndefined({
      key: "shop/web",
      uid: "",
      resourceVersion: "",
      ingress: [],
      annotations: {},
      conditions,
    })
  const none = { status: "False", reason: "PoolExhausted", message: "no free address in pool blue" } as const
  const first = withServiceStatus({ status: { conditions: [theirs] } }, write({ "troupe.dev/allocated": none }), 0)
  const allocated = { type: "troupe.dev/allocated", ...none, lastTransitionTime: "1970-01-01T00:00:00Z" }
  t.deepEqual(first["status"], { loadBalancer: {}, conditions: [theirs, allocated] })

  const reworded = { ...none, message: "no free address in any pool" }
  const second = withServiceStatus(first, write({ "troupe.dev/allocated": reworded }), 60_000)
  t.deepEqual(second["status"], { loadBalancer: {}, conditions: [theirs, { ...allocated, ...reworded }] })

  const found = { status: "True", reason: "Allocated", message: "" } as const
  const third = withServiceStatus(second, write({ "troupe.dev/allocated": found }), 60_000)
  t.like(third, { status: { conditions: [theirs, { ...found, lastTransitionTime: "1970-01-01T00:01:00Z" }] } })
  t.deepEqual(withServiceStatus(third, write({ "troupe.dev/allocated": undefined }), 0)["status"], {
    loadBalancer: {},
    conditions: [theirs],
  })
  t.deepEqual(withServiceStatus(third, write(undefined), 0)["status"], {
    ...getObjectAt(third, "status"),
    loadBalancer: {},
  })
})

test("if the watch overtakes a write's response, the next write uses the watched version", async (t) => {
  const { fake, api, wanted, facts } = await start(t)
  fake.intercept(isPut, (response, socket) => {
    const body = JSON.parse(fake.requests.findLast(isPut)?.body ?? "{}") as typeof web
    fake.put(services, body)
    const written = fake.objects(services)[0]
    // Another client writes at once, and the watch delivers both changes.
    fake.put(services, {
      ...body,
      metadata: { ...body.metadata, annotations: { ...body.metadata.annotations, more: "yes" } },
    })
    void until(() => facts()?.annotations["more"] === "yes", "both are seen").then(() =>
      json(written)(response, socket),
    )
  })
  t.is((await api.writeServiceStatus(wanted())).kind, "written")
  const condition = { status: "True", reason: "GossipSplit", message: "two have it" } as const
  const about = { uid: "uid-web", condition }
  api.setServiceConditions({ type: "troupe.dev/SplitBrain", services: new Map([["shop/web", about]]) })
  await until(() => fake.requests.filter(isPut).length === 2, "the condition is written")
  const { metadata } = JSON.parse(fake.requests.findLast(isPut)?.body ?? "{}") as { metadata: object }
  t.like(metadata, { resourceVersion: facts()?.resourceVersion, annotations: { more: "yes" } })
})

test("an ingress entry loses another writer's fields, unless a controller has claimed them by server-side apply", (t) => {
  const ingress = [{ ip: "10.0.0.1", ipMode: "Proxy" }, { hostname: "old.example" }]
  const fieldsV1 = { "f:status": { "f:loadBalancer": { "f:ingress": {} } } }
  const write = { key: "shop/web", uid: "", resourceVersion: "", ingress: ["10.0.0.1"], annotations: {} }
  for (const [manager, operation, isKept] of [
    ["old-balancer", "Update", false],
    ["kubectl", "Apply", false],
    ["proxy-operator", "Apply", true],
  ] as const) {
    const service = {
      metadata: { managedFields: [{ manager, operation, fieldsV1 }] },
      status: { loadBalancer: { ingress } },
    }
    t.is(parseService(service).hasStrayFields, isKept ? undefined : true)
    t.deepEqual(withServiceStatus(service, write, 0)["status"], {
      loadBalancer: { ingress: [isKept ? ingress[0] : { ip: "10.0.0.1" }] },
    })
  }
})
