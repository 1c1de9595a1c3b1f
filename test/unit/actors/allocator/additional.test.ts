// A Service with additional addresses: who may have them, and what a renumbering, a restart and a restore do to them.
import ava, { type ExecutionContext } from "ava"
import type { ParsedService } from "../../../../config/objects.ts"
import { claimMs, graceMs } from "../../../../decisions/allocation/claim.ts"
import { startSimulatedController } from "../../../support/allocator/simulated.ts"
import type { PoolSpecs } from "../../../support/pools.ts"
import { dualStack, service } from "../../../support/service.ts"

const test = ava.serial

async function start(t: ExecutionContext, pools: PoolSpecs) {
  const running = await startSimulatedController(t, pools, 24 * claimMs)
  const { api, advance } = running
  const find = (name: string) => api.services.get(`ns/${name}`)
  const shown = (name = "web") =>
    find(name)
      ?.ingress.map(({ ip }) => ip)
      .join(" ")
  return {
    ...running,
    shown,
    why: (name = "web") => find(name)?.conditions?.["troupe.dev/AddressAssigned"]?.message ?? "",
    /** Creates or edits a Service. An empty `main` requests none. */
    ask: async (
      main: string,
      additional: string,
      { name = "web", annotations, ...facts }: Partial<ParsedService> = {},
    ) => {
      const before = find(name) ?? service(`ns/${name}`)
      const requests = { "metallb.io/loadBalancerIPs": main, "troupe.dev/additional-ips": additional }
      api.putService({ ...before, ...facts, annotations: { ...before.annotations, ...requests, ...annotations } })
      await advance()
      return shown(name)
    },
    setPools: async (specs: PoolSpecs, ms = 50) => {
      running.pools(specs)
      await advance(ms)
    },
  }
}

const allowing = (range: string, marks = {}, more = {}) => ({
  addresses: [range],
  marks: { "allow-additional-ips": "true", ...marks },
  ...more,
})
const lan = allowing("10.0.0.1-10.0.0.20")
const wan = allowing("10.1.0.1-10.1.0.4", {}, { autoAssign: false })
const plain = { lan: ["10.0.0.1-10.0.0.9", "fc00::1-fc00::9"] }

test("additional addresses follow the main one in the order given, and belong to the Service alone", async (t) => {
  const { ask, why, restart, shown, api } = await start(t, { lan, wan })
  t.is(await ask("", "10.1.0.2, 10.0.0.1\n10.1.0.1"), "10.0.0.2 10.1.0.2 10.0.0.1 10.1.0.1")
  t.regex(why(), /^10\.0\.0\.2 from pool lan: assigned automatically; also 10\.1\.0\.2 from pool wan; also/)
  t.is(api.services.get("ns/web")?.annotations["metallb.io/ip-allocated-from-pool"], "lan")
  await restart(() => api.putService(service("ns/early", { loadBalancerIP: "10.1.0.1" })))
  t.deepEqual([shown(), shown("early")], ["10.0.0.2 10.1.0.2 10.0.0.1 10.1.0.1", ""])
  t.is(await ask("", "10.1.0.2"), "10.0.0.2 10.1.0.2")
  t.is(shown("early"), "10.1.0.1")
})

test("an entry that is refused is named, and harms no other", async (t) => {
  const closed = allowing("10.2.0.1/32", {}, { serviceAllocation: { namespaces: ["other"] } })
  const marked = allowing("10.3.0.1-10.3.0.2", { exclude: "10.3.0.1", reservations: "ns/dns=10.3.0.2" })
  const { ask, why, warnings } = await start(t, { lan, wan, closed, marked, strict: ["10.4.0.1/32"] })
  await ask("10.1.0.3", "", { name: "other" })
  for (const [entry, cause] of Object.entries({
    "10.1.0.300": "it is not an IP address",
    "10.1.0.3": "already in use by Service ns/other",
    "10.9.0.1": "it is in no pool",
    "fc00::1": "it has no main IPv6 address",
    "10.2.0.1": "restricted to Services in namespace other",
    "10.3.0.1": "excluded",
    "10.3.0.2": "reserved for Service ns/dns",
    "10.4.0.1": "pool strict lacks the annotation troupe.dev/allow-additional-ips",
  })) {
    t.is(await ask("10.0.0.5", `10.1.0.1,${entry},10.1.0.2`), "10.0.0.5 10.1.0.1 10.1.0.2", entry)
    const named = new RegExp(`additional address "${entry}": .*${cause}`)
    t.regex(why(), named)
    t.regex(warnings().findLast((text) => text.startsWith("AdditionalIPRefused")) ?? "", named)
  }
})

test("a ninth address is refused, even in front, and a taken one comes when it is free", async (t) => {
  const { ask, why, remove, shown, advance } = await start(t, { lan, wan })
  const eight = Array.from({ length: 8 }, (_, i) => `10.0.0.${i + 2}`)
  await ask("10.0.0.1", eight.join())
  t.is(await ask("10.0.0.1", ["10.0.0.15", ...eight].join()), ["10.0.0.1", ...eight].join(" "))
  t.regex(why(), /"10\.0\.0\.15": a Service can have at most 8/)

  t.is(await ask("10.1.0.1", "10.0.0.2", { name: "next" }), "10.1.0.1")
  await remove("web")
  await advance()
  t.is(shown("next"), "10.1.0.1 10.0.0.2")
})

test("a Service that waits for an additional address causes no further work", async (t) => {
  const { ask, metrics, advance } = await start(t, { lan, wan })
  await ask("", "10.1.0.1,10.9.0.1")
  await ask("", "10.1.0.1", { name: "other" })
  const { reconciles } = await metrics()
  await advance(5_000)
  t.is((await metrics()).reconciles, reconciles)
})

test("without the pool's consent, a Service keeps one former address of each family, also an excluded one", async (t) => {
  const { ask, setPools, restart, shown } = await start(t, plain)
  t.is(await ask("10.0.0.1,fc00::1", "10.0.0.7", dualStack), "10.0.0.1 fc00::1")
  await setPools({ lan: { addresses: plain.lan, marks: { exclude: "10.0.0.1,fc00::1" } } })
  t.is(await ask("10.0.0.2,fc00::2", "10.0.0.1,fc00::1"), "10.0.0.2 fc00::2 10.0.0.1 fc00::1")
  await restart()
  t.is(shown(), "10.0.0.2 fc00::2 10.0.0.1 fc00::1")
  t.is(await ask("10.0.0.3,fc00::2", "10.0.0.1,10.0.0.2,fc00::1"), "10.0.0.3 fc00::2 10.0.0.1 fc00::1")
  t.is(await ask("10.0.0.1,fc00::1", "10.0.0.3"), "10.0.0.1 fc00::1 10.0.0.3", "the way back is open")
  t.is(await ask("10.0.0.1,fc00::1", ""), "10.0.0.1 fc00::1")
})

test("a consent that is withdrawn takes no address away, and gives none", async (t) => {
  const { ask, setPools, shown } = await start(t, { lan })
  await ask("10.0.0.1", "10.0.0.2,10.0.0.3")
  await setPools({ lan: lan.addresses })
  t.is(shown(), "10.0.0.1 10.0.0.2 10.0.0.3")
  t.is(await ask("10.0.0.4", "10.0.0.1,10.0.0.2,10.0.0.3,10.0.0.5"), "10.0.0.4 10.0.0.1 10.0.0.2")
})

test("a slip in the new address of a renumbering changes nothing", async (t) => {
  const { ask, why } = await start(t, plain)
  await ask("10.0.0.2", "", { name: "other" })
  await ask("10.0.0.1,fc00::1", "", dualStack)
  for (const slip of ["10.0.0.2,fc00::1", "10.9.0.2,fc00::1", "ten"]) {
    t.is(await ask(slip, "10.0.0.1"), "10.0.0.1 fc00::1", slip)
    t.regex(why(), /keeps 10\.0\.0\.1, fc00::1 until the problem is fixed/)
  }
  t.is(await ask("10.0.0.3,fc00::1", "10.0.0.1"), "10.0.0.3 fc00::1 10.0.0.1")
})

test("a Service renumbers by asking for another pool", async (t) => {
  const { ask } = await start(t, { ...plain, next: ["10.5.0.1/32"] })
  await ask("", "")
  t.is(await ask("", "10.0.0.1", { annotations: { "metallb.io/address-pool": "next" } }), "10.5.0.1 10.0.0.1")
})

test("Services share an additional address by the usual rules, and a reserved one stays additional", async (t) => {
  const { ask } = await start(t, { lan, wan: allowing("10.1.0.1/32", { reservations: "ns/web=10.1.0.1" }) })
  const on = (name: string, port: number) => ({
    name,
    annotations: { "metallb.io/allow-shared-ip": "k" },
    ports: [{ protocol: "TCP", port }],
  })
  t.is(await ask("", "10.1.0.1", on("web", 80)), "10.0.0.1 10.1.0.1")
  t.is(await ask("10.0.0.2", "10.1.0.1", on("tls", 443)), "10.0.0.2 10.1.0.1")
  t.is(await ask("10.0.0.2", "10.1.0.1", on("tls", 80)), "10.0.0.2")
})

test("an additional address survives a renamed pool, and returns with its range", async (t) => {
  const { ask, setPools, shown, create } = await start(t, { a: ["10.0.0.1/32"], b: ["10.1.0.1/32"] })
  await ask("10.0.0.1", "")
  await ask("10.1.0.1", "10.0.0.1")
  await setPools({ b: ["10.1.0.1/32"] }, graceMs / 2)
  t.is(shown(), "10.1.0.1 10.0.0.1")
  await setPools({ b: ["10.1.0.1/32"] }, graceMs)
  t.is(shown(), "10.1.0.1")
  await create("greedy", { loadBalancerIP: "10.0.0.1" })
  await setPools({ b: ["10.1.0.1/32"], c: ["10.0.0.1/32"] })
  t.deepEqual([shown(), shown("greedy")], ["10.1.0.1 10.0.0.1", ""])
})

test("the records hold additional addresses in a comment, and a restore returns them", async (t) => {
  const before = await start(t, plain)
  await before.ask("", "")
  await before.ask("10.0.0.5", "10.0.0.1")
  await before.advance(2_000)
  const assignments = before.store.stored?.data["assignments"] ?? ""
  t.is(assignments, "ns/web 10.0.0.5\n# additional ns/web 10.0.0.1\n")

  const { store, advance, create, ask, remove } = await start(t, plain)
  store.replace({ assignments })
  await advance(2_000)
  t.is(await create("new"), "10.0.0.2")
  t.is(await ask("10.0.0.5", "10.0.0.1"), "10.0.0.5 10.0.0.1")
  await remove("web")
  t.is(await create("newer"), "10.0.0.3")
  t.is(await ask("", "10.0.0.1"), "10.0.0.5 10.0.0.1")
})
