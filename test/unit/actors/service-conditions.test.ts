import test from "ava"
import { reachableCondition } from "../../../decisions/service-conditions.ts"
import { simulate } from "../../../supervision/simulator/environment.ts"
import { startController } from "../../support/allocator/running.ts"
import { startSimulatedController } from "../../support/allocator/simulated.ts"
import { service } from "../../support/service.ts"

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

test("a controller with a class heals the conditions of that class, and not those of a Service without one", async (t) => {
  const simulator = simulate(1)
  const loadBalancerClass = "example.com/own"
  const environment = simulator.environment("controller")
  const { api, system } = startController({ lan: ["10.0.0.0/24"] }, { environment, loadBalancerClass })
  t.teardown(() => simulator.settle(system.stop(), { withinMs: 60_000 }))

  api.putService(service("ns/own", { conditions: unreachable, loadBalancerClass }))
  api.putService(service("ns/foreign", { conditions: unreachable }))
  await simulator.runFor(10_000)
  const getStatus = (key: string) => api.services.get(key)?.conditions?.[reachableCondition.type]?.status
  t.deepEqual(["ns/own", "ns/foreign"].map(getStatus), ["True", "False"])
})
