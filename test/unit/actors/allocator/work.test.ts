// A controller's work for one change in a large cluster.
import test, { type ExecutionContext } from "ava"
import { startCounting } from "../../../support/count-work.ts"

const countWork = await startCounting()
const { startSimulatedController } = await import("../../../support/allocator/simulated.ts")
const { ip } = await import("../../../support/announcer/objects.ts")
const { node, poolNamed } = await import("../../../support/configuration.ts")
const { service } = await import("../../../support/service.ts")

const times = <T>(count: number, build: (index: number) => T): T[] => Array.from({ length: count }, (_, i) => build(i))
const buildLabels = (team: number) => ({ stage: "live", team: `${team}` })

/** A pool selects each five namespaces, and there is a Node for each ten. */
async function startTenants(t: ExecutionContext, count: number) {
  const { api, advance, addresses } = await startSimulatedController(t, {})
  const pools = times(count / 5, (i) =>
    poolNamed(`team-${i}`, {
      addresses: [`10.1.${i}.0/24`],
      serviceAllocation: { namespaceSelectors: [{ matchLabels: buildLabels(i) }] },
    }),
  )
  const nodes = times(count / 10, (i) => ({ ...node(`n${i}`), internalIPs: [ip(`10.0.0.${i}`)] }))
  const namespaces = times(count, (i) => ({ name: `t${i}`, labels: buildLabels(Math.floor(i / 5)) }))
  api.configure({ pools, nodes, namespaces })
  await advance(5_000)
  const countChange = (change: () => void) =>
    countWork(() => {
      change()
      return advance(500)
    })
  return { api, addresses, nodes, namespaces, countChange }
}

test.serial(
  "a new namespace among ten times the namespaces, pools and Nodes costs at most ten times as much",
  async (t) => {
    async function addNamespace(count: number): Promise<number> {
      const { api, addresses, namespaces, countChange } = await startTenants(t, count)
      const steps = await countChange(() => {
        api.configure({ namespaces: [...namespaces, { name: "new", labels: buildLabels(3) }] })
        api.putService(service("new/web"))
      })
      t.is(addresses("new/web"), "10.1.3.0")
      return steps
    }
    const [small, large] = [await addNamespace(100), await addNamespace(1_000)]
    t.true(large <= 10 * small, `${small} steps became ${large}`)
  },
)

test.serial("a Node's label does not compile the pools", async (t) => {
  const { api, nodes, namespaces, countChange } = await startTenants(t, 500)
  const compiling = await countChange(() => api.configure({ namespaces: [...namespaces, { name: "new", labels: {} }] }))
  const steps = await countChange(() => api.configure({ nodes: nodes.map((one) => ({ ...one, labels: { a: "b" } })) }))
  t.true(steps <= 0.7 * compiling, `${steps} steps, and ${compiling} with the pools`)
})

test.serial("the address records are formatted once for a change, and not at rest", async (t) => {
  const count = 300
  const { api, advance, create, store } = await startSimulatedController(t, { all: ["10.1.0.0/16"] })
  for (let i = 0; i < count; i++) api.putService(service(`ns/s${i}`))
  await advance(60_000)
  await create("new")
  const saving = await countWork(() => advance(10_000))
  t.regex(store.stored?.data["history"] ?? "", /ns\/new/)
  const resting = await countWork(() => advance(30_000))
  t.true(saving <= 60 * count, `${saving} steps to save`)
  t.true(resting <= 4 * count, `${resting} steps at rest`)
})
