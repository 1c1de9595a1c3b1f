import anyTest, { type ExecutionContext } from "ava"
import * as fc from "fast-check"
import { createLister } from "../../../../kubernetes/webhooks/existing.ts"
import { type WebhookResponse, createWebhookHandler } from "../../../../kubernetes/webhooks/handler.ts"
import { computeReviewLimits, reviewLimits } from "../../../../kubernetes/webhooks/review-queue.ts"
import { webhookRules } from "../../../../kubernetes/webhooks/rules.ts"
import { embeddedCluster, ours } from "../../../support/kubernetes/client/embedded-cluster.ts"
import { connectTo, fakeApi, memoryLog, status } from "../../../support/kubernetes/client/fake-api.ts"
import { buildJsonBomb, buildPoolReview, type HostileRequest } from "../../../support/kubernetes/hostile-reviews.ts"
import { until } from "../../../support/until.ts"

// Each test starts a process, and a review has a deadline.
const test = anyTest.serial

async function start(t: ExecutionContext) {
  const { server, log } = await embeddedCluster(t)
  const cluster = await connectTo(server)
  t.teardown(() => cluster.close())
  const answering = createWebhookHandler({ cluster, namespace: ours, log })
  t.teardown(() => answering.stop())
  const post = async (path: string, body: unknown, contentType = "application/json"): Promise<WebhookResponse> => {
    const text = typeof body === "string" ? body : JSON.stringify(body)
    const answer = await answering.handle({ method: "POST", path, contentType, body: text })
    if (answer === undefined) throw new Error(`no handler at ${path}`)
    return answer
  }
  return { server, log, answering, post }
}

const pathOf = (kind: string) => webhookRules.find((rule) => rule.kind === kind)?.path ?? ""
const object = (kind: string, name: string, spec: object, version = "v1beta1", namespace = ours) => ({
  apiVersion: `metallb.io/${version}`,
  kind,
  metadata: { name, namespace },
  spec,
})
const admissionReview = (operation: string, object: unknown, more: object = {}) => ({
  apiVersion: "admission.k8s.io/v1",
  kind: "AdmissionReview",
  request: { uid: "u-1", operation, ...(operation === "DELETE" ? { oldObject: object } : { object }), ...more },
})
const answered = (answer: WebhookResponse) =>
  (JSON.parse(answer.body) as { apiVersion: string; kind: string; response: Record<string, unknown> }).response
const allowed = { uid: "u-1", allowed: true, status: { code: 200 } }
const denied = (message: string) => ({
  uid: "u-1",
  allowed: false,
  status: { code: 403, reason: "Forbidden", message },
})

test("a pool is validated against the API server's current objects", async (t) => {
  const { server, post } = await start(t)
  const pool = (name: string) => object("IPAddressPool", name, { addresses: ["192.0.2.0/24"] })
  const path = pathOf("IPAddressPool")
  t.deepEqual(answered(await post(path, admissionReview("CREATE", pool("b")))), allowed)
  server.objects.create(pool("a"))
  const overlap = 'CIDR "192.0.2.0/24" in pool "b" overlaps with already defined CIDR "192.0.2.0/24"'
  t.deepEqual(answered(await post(path, admissionReview("CREATE", pool("b")))), denied(overlap))
  t.deepEqual(answered(await post(path, admissionReview("UPDATE", pool("a")))), allowed)
  t.deepEqual(answered(await post(path, admissionReview("DELETE", pool("a")))), allowed)
})

test("a response has the version and uid of the request, and warnings", async (t) => {
  const { post } = await start(t)
  const peer = object("BGPPeer", "p", { myASN: 1, peerASN: 2, peerAddress: "192.0.2.1", disableMP: true }, "v1beta2")
  const answer = await post(pathOf("BGPPeer"), {
    ...admissionReview("CREATE", peer),
    apiVersion: "admission.k8s.io/v1beta1",
  })
  t.is(answer.status, 200)
  t.is(answer.type, "application/json")
  t.deepEqual(JSON.parse(answer.body), {
    apiVersion: "admission.k8s.io/v1beta1",
    kind: "AdmissionReview",
    response: {
      ...allowed,
      warnings: ["disable mp is deprecated and has no effect since it's the default behavior now"],
    },
  })
})

test("deleting a BFD profile that a peer references is denied", async (t) => {
  const { server, post } = await start(t)
  server.objects.create(
    object("BGPPeer", "p", { myASN: 1, peerASN: 2, peerAddress: "192.0.2.1", bfdProfile: "fast" }, "v1beta2"),
  )
  const remove = async (name: string) =>
    answered(await post(pathOf("BFDProfile"), admissionReview("DELETE", object("BFDProfile", name, {}))))
  t.deepEqual(await remove("fast"), denied("failed to delete BFDProfile fast, used by BGPPeer p"))
  t.deepEqual(await remove("slow"), allowed)
})

test("the namespace is checked, and is taken from the request if the object has none", async (t) => {
  const { post } = await start(t)
  const pool = { ...object("IPAddressPool", "p", { addresses: ["192.0.2.0/24"] }), metadata: { name: "p" } }
  const answer = await post(pathOf("IPAddressPool"), admissionReview("CREATE", pool, { namespace: "default" }))
  t.deepEqual(answered(answer), denied("resource must be created in metallb-system namespace"))
  t.deepEqual(
    answered(await post(pathOf("IPAddressPool"), admissionReview("CREATE", pool, { namespace: ours }))),
    allowed,
  )
})

test("without the API server everything is denied, and the message names the failed list", async (t) => {
  const fake = await fakeApi()
  const cluster = await connectTo(fake)
  t.teardown(async () => {
    await cluster.close()
    await fake.close()
  })
  const answering = createWebhookHandler({ cluster, namespace: ours, log: memoryLog() })

  const judge = async (kind: string, list: string, spec: object, version?: string) => {
    fake.intercept(({ url }) => url.pathname.endsWith(`/${list}`), status(403, "Forbidden", `no ${list} for you`))
    const body = JSON.stringify(admissionReview("CREATE", object(kind, "x", spec, version)))
    const answer = await answering.handle({
      method: "POST",
      path: pathOf(kind),
      contentType: "application/json",
      body,
    })
    return (answered(answer ?? { status: 0, type: "", body: "{}" })["status"] as { message: string }).message
  }

  const peer = { myASN: 1, peerASN: 2, peerAddress: "192.0.2.1" }
  for (const [kind, list, spec, version, text] of [
    [
      "IPAddressPool",
      "ipaddresspools",
      { addresses: ["192.0.2.0/24"] },
      "v1beta1",
      "no ipaddresspools for you\nfailed to get existing IPAddressPool objects",
    ],
    [
      "L2Advertisement",
      "l2advertisements",
      {},
      "v1beta1",
      "no l2advertisements for you\nfailed to get existing v1beta1.L2Advertisement objects",
    ],
    ["BGPAdvertisement", "nodes", {}, "v1beta1", "no nodes for you\nfailed to get existing Node objects"],
    ["BGPPeer", "bgppeers", peer, "v1beta2", "failed to get existing BGPPeer objects: no bgppeers for you"],
    ["BGPPeer", "nodes", peer, "v1beta2", "failed to get existing Node objects: no nodes for you"],
  ] as const)
    t.is(await judge(kind, list, spec, version), text)
})

test("a malformed request gets a 400 with the reason", async (t) => {
  const { post, answering, log } = await start(t)
  const path = pathOf("IPAddressPool")
  const good = admissionReview("CREATE", object("IPAddressPool", "p", { addresses: ["192.0.2.0/24"] }))

  for (const [what, body, pattern] of [
    ["no JSON", "{", /^the body is not JSON$/],
    ["no review", "{}", /^the request body is not an AdmissionReview with apiVersion /],
    ["null", "null", /^the request body is not an AdmissionReview with apiVersion /],
    [
      "another version",
      { ...good, apiVersion: "admission.k8s.io/v2" },
      /^the request body is not an AdmissionReview with apiVersion /,
    ],
    ["no uid", { ...good, request: {} }, /request.uid/],
  ] as const) {
    const answer = await post(path, body)
    t.is(answer.status, 400, what)
    const { allowed, status } = answered(answer) as { allowed: boolean; status: { code: number; message: string } }
    t.false(allowed)
    t.is(status.code, 400)
    t.regex(status.message, pattern, what)
  }

  for (const [what, body, pattern] of [
    ["no object", admissionReview("CREATE", undefined), /^request.object of the AdmissionReview is not an object$/],
    [
      "no old object",
      admissionReview("DELETE", undefined),
      /^request.oldObject of the AdmissionReview is not an object$/,
    ],
    ["CONNECT", admissionReview("CONNECT", {}), /^request.operation "CONNECT" is not CREATE, UPDATE or DELETE$/],
    [
      "another kind",
      admissionReview("CREATE", object("Community", "c", {})),
      /^request.object is not a valid IPAddressPool of /,
    ],
    [
      "a spec of another shape",
      admissionReview("CREATE", object("IPAddressPool", "p", { addresses: "all" })),
      /^IPAddressPool p: spec.addresses must be a list/,
    ],
  ] as const) {
    const answer = await post(path, body)
    t.is(answer.status, 200, what)
    const { uid, allowed, status } = answered(answer) as Record<string, { code: number; message: string }>
    t.deepEqual({ uid, allowed }, { uid: "u-1", allowed: false } as unknown as { uid: never; allowed: never })
    t.is(status?.code, 400)
    t.regex(status?.message ?? "", pattern, what)
  }

  t.is((await post(path, good, "text/plain")).status, 400)
  t.is((await answering.handle({ method: "GET", path, contentType: "", body: "" }))?.status, 405)
  t.is(
    await answering.handle({ method: "POST", path: "/other", contentType: "application/json", body: "{}" }),
    undefined,
  )

  const bad = answering.counts().find((count) => count.path === path && count.outcome === "bad-request")
  t.is(bad?.count, 12)
  t.true(log.lines.length > 0)
})

test("conversion converts all objects or none, and responds in the request's version", async (t) => {
  const { post } = await start(t)
  const spec = { myASN: 1, peerASN: 2, peerAddress: "192.0.2.1" }
  const conversionReview = (
    objects: readonly unknown[],
    desiredAPIVersion = "metallb.io/v1beta1",
    version = "v1beta1",
  ) => ({
    apiVersion: `apiextensions.k8s.io/${version}`,
    kind: "ConversionReview",
    request: { uid: "c-1", desiredAPIVersion, objects },
  })

  for (const version of ["v1beta1", "v1"]) {
    const answer = await post(
      "/convert",
      conversionReview([object("BGPPeer", "p", spec, "v1beta2")], undefined, version),
    )
    t.deepEqual(JSON.parse(answer.body), {
      apiVersion: `apiextensions.k8s.io/${version}`,
      kind: "ConversionReview",
      response: {
        uid: "c-1",
        convertedObjects: [
          object("BGPPeer", "p", { ...spec, holdTime: "0s", keepaliveTime: "0s", nodeSelectors: [] }, "v1beta1"),
        ],
        result: { status: "Success" },
      },
    })
  }

  for (const [objects, desired, message] of [
    [
      [object("BGPPeer", "p", spec, "v1beta2"), object("Community", "c", {})],
      undefined,
      /objects\[1\] is not a BGPPeer/,
    ],
    [[object("BGPPeer", "p", spec, "v1beta2")], "metallb.io/v2", /cannot convert to "metallb.io\/v2"/],
    ["x", undefined, /not a list/],
  ] as const) {
    const answer = await post("/convert", conversionReview(objects as readonly unknown[], desired))
    t.is(answer.status, 200)
    const { result, convertedObjects } = answered(answer) as {
      result: { status: string; message: string }
      convertedObjects: unknown
    }
    t.is(result.status, "Failure")
    t.regex(result.message, message)
    t.deepEqual(convertedObjects, [])
  }

  t.is((await post("/convert", "[]")).status, 400)
})

test("arbitrary requests get a response and never throw", async (t) => {
  const { answering, log } = await start(t)
  const paths = [...webhookRules.map(({ path }) => path), "/convert"]
  const review = fc.record({
    apiVersion: fc.constantFrom("admission.k8s.io/v1", "apiextensions.k8s.io/v1beta1"),
    kind: fc.constantFrom("AdmissionReview", "ConversionReview"),
    request: fc.record(
      {
        uid: fc.constantFrom("u", 1, null),
        operation: fc.constantFrom("CREATE", "UPDATE", "DELETE", "x", {}),
        desiredAPIVersion: fc.constantFrom("metallb.io/v1beta1", "metallb.io/v1beta2"),
        objects: fc.array(fc.object({ key: fc.constantFrom("apiVersion", "kind", "spec", "nodeSelectors") })),
        object: fc.record({
          apiVersion: fc.constantFrom("metallb.io/v1beta1", "metallb.io/v1beta2"),
          kind: fc.constantFrom(...webhookRules.map(({ kind }) => kind)),
          metadata: fc.oneof(fc.record({ name: fc.string(), namespace: fc.constantFrom(ours, 3) }), fc.jsonValue()),
          spec: fc.jsonValue(),
        }),
        oldObject: fc.jsonValue(),
      },
      { requiredKeys: [] },
    ),
  })
  const bodies = fc.oneof(
    review.map((value) => JSON.stringify(value)),
    fc.json(),
    fc.string(),
  )

  await fc.assert(
    fc.property(fc.constantFrom(...paths), bodies, async (path, body) => {
      const answer = await answering.handle({ method: "POST", path, contentType: "application/json", body })
      t.true(answer !== undefined && [200, 400].includes(answer.status))
    }),
    { numRuns: 300 },
  )
  t.deepEqual(
    log.lines.filter((line) => line.includes("internal error")),
    [],
  )

  const deep = `${"[".repeat(200_000)}${"]".repeat(200_000)}`
  const nested = `{"apiVersion":"apiextensions.k8s.io/v1","kind":"ConversionReview","request":{"uid":"u","desiredAPIVersion":"metallb.io/v1beta1","objects":[{"apiVersion":"metallb.io/v1beta2","kind":"BGPPeer","spec":{},"metadata":${deep}}]}}`
  const answer = await answering.handle({
    method: "POST",
    path: "/convert",
    contentType: "application/json",
    body: nested,
  })
  t.true((answer?.status ?? 0) >= 400)
})

async function startHostile(t: ExecutionContext) {
  const { answering } = await start(t)
  const statuses: (number | undefined)[] = []
  const send = (request: HostileRequest, source: string) =>
    answering.handle({ ...request, method: "POST", contentType: "application/json", source })
  return {
    statuses,
    attack: (request: HostileRequest) => void send(request, "10.0.0.66").then((one) => statuses.push(one?.status)),
    isAllowed: async (request: HostileRequest, source = "10.0.0.1") =>
      (await send(request, source))?.body.includes('"allowed":true'),
  }
}

test("a pool of 1,000 IPv6 ranges is allowed", async (t) => {
  t.true(await (await startHostile(t)).isAllowed(buildPoolReview(1_000)))
})

test("a flood is refused before an honest review is, even one from the same address", async (t) => {
  const { statuses, attack, isAllowed } = await startHostile(t)
  const bomb = buildJsonBomb(2 ** -8, "1")
  for (let i = 0; i < reviewLimits.jobs + 36; i++) attack(bomb)
  t.deepEqual(await Promise.all([isAllowed(buildPoolReview(1)), isAllowed(buildPoolReview(1), "10.0.0.66")]), [
    true,
    true,
  ])
  t.is(statuses.filter((status) => status === 503).length, 38)
})

test("a review that exceeds its memory fails alone", async (t) => {
  const { statuses, attack, isAllowed } = await startHostile(t)
  attack(buildJsonBomb(16, "{}"))
  await until(() => statuses.length > 0, "the review ends", 60_000)
  t.true(statuses[0] === 500 || statuses[0] === 503)
  t.true(await isAllowed(buildPoolReview(1)))
})

test("deep nesting is refused before it is parsed, and brackets in a string do not count", async (t) => {
  const { post } = await start(t)
  const refusal = async (body: string) => (await post("/convert", body)).body
  t.regex(await refusal("[".repeat(10_001)), /more than 10000 levels/)
  t.regex(await refusal(`["\\\\",${'{"]":'.repeat(10_001)}`), /more than 10000 levels/)
  t.regex(await refusal(JSON.stringify([`"${"[".repeat(20_000)}`])), /not a ConversionReview/)
  t.regex(await refusal(`[${"[],".repeat(20_000)}0]`), /not a ConversionReview/)
})

test("the limits of a review follow the container's memory limit", (t) => {
  const mib = 2 ** 20
  t.deepEqual(computeReviewLimits(192 * mib), { heapMib: 32, bodyBytes: 2 * mib, jobs: 160 })
  t.deepEqual(computeReviewLimits(384 * mib), { heapMib: 64, bodyBytes: 4 * mib, jobs: 1_278 })
  for (const unlimited of [0, 2 ** 64])
    t.deepEqual(computeReviewLimits(unlimited), { heapMib: 128, bodyBytes: 16 * mib, jobs: 2_000 })
})

test("reviews that arrive during a list share the next one", async (t) => {
  const fake = await fakeApi()
  const cluster = await connectTo(fake)
  t.teardown(async () => {
    await cluster.close()
    await fake.close()
  })
  let lists = 0
  const later: Promise<unknown>[] = []
  const list = createLister(cluster, ours)
  fake.intercept(
    ({ url }) => {
      if (url.pathname.endsWith("/nodes") && lists++ === 0) for (let i = 0; i < 50; i++) later.push(list(["nodes"]))
      return false
    },
    status(500, "", ""),
  )
  await list(["nodes"])
  await Promise.all(later)
  t.is(lists, 2)
})
