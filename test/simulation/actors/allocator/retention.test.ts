import ava from "ava"
import { formatAddressRecords, maxRecordBytes } from "../../../../config/address-records.ts"
import { ipFromNumber } from "../../../../protocols/ip.ts"
import { startSimulatedController as start } from "../../../support/allocator/simulated.ts"
import { dualStack, service } from "../../../support/service.ts"

const test = ava.serial

test("50 Services keep their addresses through 20 rounds of deletion, restart and creation in random order", async (t) => {
  const pools = { a: ["10.0.0.0/28"], b: ["10.0.1.0/26", "fc00::/120"] }
  const { api, store, environment, create, remove, restart, addressOf } = await start(t, pools)
  const names = Array.from({ length: 50 }, (_, i) => `s${i}`)
  const shuffled = () =>
    names
      .map((name) => ({ name, rank: environment.random.u32() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ name }) => name)
  const createAll = async () => {
    for (const name of shuffled()) {
      const shared = {
        annotations: { "metallb.io/allow-shared-ip": "k" },
        ports: [{ protocol: "TCP", port: names.indexOf(name) }],
      }
      await create(name, name.endsWith("0") ? dualStack : name.endsWith("1") ? shared : {})
    }
    return names.map(addressOf)
  }
  const expected = await createAll()
  t.false(expected.includes(""))
  for (let round = 0; round < 20; round++) {
    await remove(...shuffled().slice(0, 25))
    await restart(() => names.forEach((name) => api.deleteService(`ns/${name}`)))
    t.deepEqual(await createAll(), expected, `round ${round}`)
  }
  const perService = (api.writes.length + api.events.length + store.requests) / (21 * 50)
  t.true(perService < 2.2, `${perService} requests per Service`)
})

test("beyond the size limit the oldest records are dropped and counted", async (t) => {
  const { api, store, environment, advance, metrics } = await start(t, { p: ["10.0.0.1-10.0.0.3"] })
  const nowMs = environment.clock.wallMs()
  const records = Array.from(
    { length: 9_500 },
    (_, i) =>
      [`${"n".repeat(60)}/s${i}`, { addresses: [ipFromNumber(BigInt(i), "ipv4")], releasedAtMs: nowMs - i }] as const,
  )
  api.putService(service("ns/held"))
  store.replace({ assignments: formatAddressRecords(new Map(records)) })
  await advance(40_000)
  const text = store.stored?.data["assignments"] ?? ""
  t.true(text.length <= maxRecordBytes)
  t.deepEqual(
    ["/held ", "/s0 ", "/s9499 "].map((name) => text.includes(name)),
    [true, true, false],
  )
  t.is((await metrics()).retention.evictions, 9_501 - text.trimEnd().split("\n").length)
})
