// `npm run check -- types` fails if a line after `@ts-expect-error` compiles.
import test from "ava"
import { ok } from "../../../common/result.ts"
import type { ApiRequest } from "../../../kubernetes/client/connection/api-client.ts"
import { endpointSliceCollection, podCollection } from "../../../kubernetes/client/connection/collections.ts"
import { requestList, requestObject } from "../../../kubernetes/client/connection/requests.ts"
import { indexByKind, type Workload } from "../../../kubernetes/objects.ts"

const answering = (body: unknown) => ({ request: async () => ok(body) })

test("a misspelt field, or one of another kind, does not compile", (t) => {
  const listKind = indexByKind([{ kind: "Node" }, { kind: "Pod", status: { podIP: "192.0.2.1" } }])
  const [pod] = listKind("Pod")
  t.is(pod?.status?.podIP, "192.0.2.1")
  // @ts-expect-error: the field is podIP.
  t.is(pod?.status?.podIp, undefined)
  // @ts-expect-error: the field is waiting.
  t.is(pod?.status?.containerStatuses?.[0]?.state?.wating, undefined)
  // @ts-expect-error: a Node has no such field.
  t.is(listKind("Node")[0]?.status?.podIP, undefined)
  // @ts-expect-error: the field is phase.
  const { fase } = pod?.status ?? {}
  t.is(fase, undefined)
  const workloads: readonly Workload[] = listKind("DaemonSet")
  // @ts-expect-error: the field is replicas.
  t.is(workloads[0]?.spec?.replica, undefined)
})

test("a collection gives a request its path and the type of its body", async (t) => {
  const echo = { request: async (request: ApiRequest) => ok(request) }
  const sent = await requestObject(echo, podCollection("shop"), {
    verb: "patch",
    name: "web",
    subresource: "status",
    // @ts-expect-error: the field is conditions.
    body: { status: { startTime: "2026-01-01T00:00:00Z", condition: [] } },
  })
  t.like(sent, { value: { path: "/api/v1/namespaces/shop/pods/web/status", resource: "pods/status" } })
})

test("a list that the library calls required can be null", async (t) => {
  const page = { metadata: { continue: "2" }, items: [{ endpoints: null }] }
  const listed = await requestList(answering(page), endpointSliceCollection)
  t.like(listed, { value: { next: "2" } })
  const [slice = {}] = listed.ok ? listed.value.items : []
  // @ts-expect-error: a test for undefined is not enough.
  t.throws(() => slice.endpoints !== undefined && slice.endpoints.length, { instanceOf: TypeError })
  for (const body of [null, { items: null }, { items: [null] }])
    t.deepEqual(await requestList(answering(body), endpointSliceCollection), ok({ items: [], next: undefined }))
})
