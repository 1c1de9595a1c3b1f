// Tests writing single conditions to Services without affecting addresses or foreign conditions.
import test from "ava"
import type { DesiredServiceConditions } from "../../../../config/cluster-api.ts"
import type { ServiceCondition, ParsedService } from "../../../../config/objects.ts"
import { isObject, type JsonObject, asArray, getObjectAt } from "../../../../common/json.ts"
import { embeddedCluster } from "../../../support/kubernetes/client/embedded-cluster.ts"
import { until } from "../../../support/until.ts"

const type = "troupe.dev/SplitBrain"
const split: ServiceCondition = { status: "True", reason: "GossipSplit", message: "two have it" }
const healed: ServiceCondition = { status: "False", reason: "Healed", message: "one has it" }
const desired = (services: Record<string, readonly [string, ServiceCondition]>): DesiredServiceConditions => ({
  type,
  services: new Map(Object.entries(services).map(([key, [uid, condition]]) => [key, { uid, condition }])),
})

async function withService(t: Parameters<typeof embeddedCluster>[0]) {
  const fixture = await embeddedCluster(t)
  const createService = () =>
    fixture.server.objects.create({
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "web", namespace: "default" },
      spec: { type: "LoadBalancer", ports: [{ port: 80 }] },
    })
  const created = createService()
  const find = () =>
    fixture.server.objects.list("v1", "Service", "default").find(({ metadata }) => metadata.name === "web")
  const conditions = (): readonly JsonObject[] => asArray(getObjectAt(find(), "status")["conditions"]).filter(isObject)

  const { api } = await fixture.client()
  const seen: { facts?: ParsedService | undefined } = {}
  await new Promise<void>((resolve) =>
    api.watch(
      { services: true },
      {
        service: (key, facts) => {
          if (key === "default/web") seen.facts = facts
        },
        synced: resolve,
      },
    ),
  )

  return {
    ...fixture,
    api,
    uid: created.metadata.uid ?? "",
    make: createService,
    find,
    conditions,
    facts: () => seen.facts,
  }
}

test("conditions are set and changed without affecting addresses or concurrent foreign conditions", async (t) => {
  const { api, uid, find, conditions, facts } = await withService(t)
  const controller = (ingress: readonly string[], condition: ServiceCondition) =>
    api.writeServiceStatus({
      key: "default/web",
      uid,
      resourceVersion: facts()?.resourceVersion ?? "",
      ingress,
      annotations: {},
      conditions: { "troupe.dev/AddressAssigned": condition },
    })
  const assigned: ServiceCondition = { status: "True", reason: "AutomaticPool", message: "from first" }
  await until(() => facts() !== undefined, "the Service")
  t.is((await controller(["192.0.2.10"], assigned)).kind, "written")
  await until(() => facts()?.ingress.length === 1, "the address")

  api.setServiceConditions(desired({ "default/web": [uid, split] }))
  await until(() => facts()?.conditions?.[type] !== undefined, "the condition")
  t.deepEqual(facts()?.conditions, { "troupe.dev/AddressAssigned": assigned, [type]: split })
  t.deepEqual(facts()?.ingress, [{ ip: "192.0.2.10" }])
  const since = conditions().find((condition) => condition["type"] === type)?.["lastTransitionTime"]
  t.regex(String(since), /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/)

  // A changed message is not a transition, and the controller's own write keeps the condition.
  const moved: ServiceCondition = { ...split, message: "two others have it" }
  api.setServiceConditions(desired({ "default/web": [uid, moved] }))
  await until(() => facts()?.conditions?.[type]?.message === moved.message, "the changed message")
  t.is(conditions().find((condition) => condition["type"] === type)?.["lastTransitionTime"], since)
  const kept: ServiceCondition = { ...assigned, reason: "KeptAddress" }
  t.is((await controller(["192.0.2.10"], kept)).kind, "written")
  api.setServiceConditions(desired({ "default/web": [uid, healed] }))
  await until(() => facts()?.conditions?.[type]?.status === "False", "the end")
  t.deepEqual(facts()?.conditions, { "troupe.dev/AddressAssigned": kept, [type]: healed })

  // Conditions that a set omits are kept, and unchanged ones are not written.
  await until(() => api.writeCounts()["services/status"].active === 0, "the response to the last write")
  const version = find()?.metadata.resourceVersion
  const { rounds, writes } = api.writeCounts()["services/status"]
  api.setServiceConditions(desired({}))
  api.setServiceConditions(desired({ "default/web": [uid, healed] }))
  await until(() => api.writeCounts()["services/status"].rounds > rounds, "a reconcile")
  t.is(api.writeCounts()["services/status"].writes, writes)
  t.is(find()?.metadata.resourceVersion, version)
})

test("a deleted or recreated Service is not written", async (t) => {
  const { api, uid, server, make: createService, conditions, facts } = await withService(t)
  await until(() => facts() !== undefined, "the Service")
  server.objects.delete("v1", "Service", "web", "default")
  createService()
  await until(() => facts()?.uid !== uid && facts() !== undefined, "the new one")
  api.setServiceConditions(desired({ "default/web": [uid, split], "default/none": ["uid-none", split] }))
  const counts = () => api.writeCounts()["services/status"]
  await until(() => counts().rounds >= 2 && counts().active === 0, "a reconcile")
  t.like(counts(), { writes: 0, retries: 0, delayed: 0 })
  t.false(conditions().some((condition) => condition["type"] === type))
})
