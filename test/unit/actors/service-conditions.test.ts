import test from "ava"
import { reachableCondition } from "../../../decisions/service-conditions.ts"
import { startSimulatedController } from "../../support/allocator/simulated.ts"

const unreachable = { [reachableCondition.type]: { status: "False", reason: "NoSession", message: "down" } } as const

test("the conditions of a Service of another class are neither healed nor set", async (t) => {
  const { api, create, advance } = await startSimulatedController(t, { lan: ["10.0.0.0/24"] })
  const loadBalancerClass = "example.com/other"
  await create("own", { conditions: unreachable })
  await create("internal", { conditions: unreachable, type: "ClusterIP" })
  await create("foreign", { conditions: unreachable, loadBalancerClass })
  await create("reported", { loadBalancerClass })

  const uid = api.services.get("ns/reported")?.uid ?? ""
  const findings = [{ service: "ns/reported", uid, reason: "NoSession", message: "down" }] as const
  api.reportServices({ nodeName: "alpha", findings })
  await advance(10_000)
  const statuses = api.services
    .values()
    .map(({ name, conditions }) => [name, conditions?.[reachableCondition.type]?.status])
  t.deepEqual(Object.fromEntries(statuses), { own: "True", internal: "True", foreign: "False", reported: undefined })
  t.false(api.events.some(({ key }) => key === "ns/reported"))
})
