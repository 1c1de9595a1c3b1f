// Services that share an address are edited one after the other.
import ava, { type ExecutionContext } from "ava"
import type { ParsedService } from "../../../../config/objects.ts"
import { graceMs } from "../../../../decisions/allocation/claim.ts"
import { startSimulatedController } from "../../../support/allocator/simulated.ts"

const test = ava.serial
const names = ["a", "b", "c"]
const withKey = (key: string, more = {}) => ({ annotations: { "metallb.io/allow-shared-ip": key, ...more } })
const onPort = (port: number) => ({ ports: [{ protocol: "TCP", port }] })
const local = { externalTrafficPolicy: "Local" } as const

async function start(t: ExecutionContext, facts: Partial<ParsedService> = {}) {
  const running = await startSimulatedController(t, { p: ["10.0.0.1-10.0.0.9"] })
  const { api, create, advance, addressOf } = running
  for (const [i, name] of names.entries())
    await create(name, { ...withKey("k"), ...onPort(80 + i), selector: { app: "dns" }, ...facts })
  async function edit(name: string, change: Partial<ParsedService>, ms = 50): Promise<string> {
    api.changeService(`ns/${name}`, change)
    await advance(ms)
    return addressOf(name)
  }
  return {
    ...running,
    edit,
    getCondition: (name: string) => api.services.get(`ns/${name}`)?.conditions?.["troupe.dev/AddressAssigned"],
  }
}

for (const [what, facts, change] of [
  ["policy", {}, local],
  ["policy, at a requested address", { loadBalancerIP: "10.0.0.1" }, local],
  ["selector", local, { selector: { app: "other" } }],
  ["key", {}, withKey("new")],
] as const)
  for (const restarts of [false, true])
    test(`all keep their address through the same edit of the ${what}${restarts ? ", and restarts" : ""}`, async (t) => {
      const { api, edit, restart, advance, getCondition } = await start(t, facts)
      for (const name of names) {
        await edit(name, change, graceMs / 4)
        if (restarts) await restart()
      }
      t.deepEqual(
        names.map((name) => getCondition(name)?.status),
        ["True", "True", "True"],
      )
      await advance(2 * graceMs)
      t.deepEqual(new Set(api.writes.map(({ ingress }) => ingress.join())), new Set(["10.0.0.1"]))
    })

test("a Service that is edited alone moves after the grace, which further edits do not extend, and stays there", async (t) => {
  const { edit, advance, addressOf, getCondition } = await start(t)
  t.is(await edit("a", local, graceMs / 2), "10.0.0.1")
  t.regex(getCondition("a")?.message ?? "", /keeps the address for 20 s, in case the others get the same edit/)
  t.is(await edit("a", withKey("new"), graceMs / 2 + 100), "10.0.0.2")
  await edit("a", { ...withKey("k"), externalTrafficPolicy: "Cluster" })
  await advance(2 * graceMs)
  t.deepEqual(names.map(addressOf), ["10.0.0.2", "10.0.0.1", "10.0.0.1"])
})

test("during the grace, the address goes to nobody else, even if its other Services are deleted", async (t) => {
  const { edit, create, remove, addressOf } = await start(t)
  await edit("a", withKey("new"))
  t.is(await create("late", { ...withKey("k"), ...onPort(80), loadBalancerIP: "10.0.0.1" }), "")
  await remove("b", "c")
  t.deepEqual(["a", "late"].map(addressOf), ["10.0.0.1", ""])
})

for (const [what, change] of Object.entries({
  "takes another's port": { ...local, ...onPort(81) },
  "drops its key": { annotations: {} },
  "requests another address": withKey("new", { "metallb.io/loadBalancerIPs": "10.0.0.2" }),
}))
  test(`a Service that ${what} moves at once`, async (t) => {
    const { edit } = await start(t)
    t.is(await edit("a", change), "10.0.0.2")
  })
