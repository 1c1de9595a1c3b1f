// Export, delete everything, restore in random order: nothing has changed.
import ava, { type ExecutionContext } from "ava"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import type { ParsedService } from "../../../../config/objects.ts"
import { restoreQuietMs } from "../../../../decisions/allocation/claim.ts"
import { startSimulatedController } from "../../../support/allocator/simulated.ts"
import type { PoolSpecs } from "../../../support/pools.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import { seed } from "../../../support/seed.ts"
import { dualStack } from "../../../support/service.ts"

const test = ava.serial
type Dice = (limit: number) => number
type Facts = Partial<ParsedService>

const names = Array.from({ length: 16 }, (_, i) => `s${i}`)
const pools = {
  a: { addresses: ["10.0.0.1-10.0.0.4", "fc00::1-fc00::2"], marks: { reservations: "ns/s3=10.0.0.4" } },
  b: { addresses: ["10.0.1.1-10.0.1.3"] },
  manual: { addresses: ["10.0.2.1-10.0.2.2", "fc02::1/128"], autoAssign: false },
}

const shuffle = <T>(items: readonly T[], dice: Dice): readonly T[] =>
  items
    .map((item) => ({ item, rank: dice(1_000_000) }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ item }) => item)

function chooseManifest(dice: Dice, port: number): Facts {
  const stack = [{}, {}, dualStack, { ...dualStack, ipFamilyPolicy: "RequireDualStack" }][dice(4)]
  const wish = [{}, {}, { "metallb.io/address-pool": "manual" }, { "metallb.io/allow-shared-ip": "k" }][dice(4)]
  return { ...stack, annotations: omitUndefined(wish ?? {}), ports: [{ protocol: "TCP", port }] }
}

/** Fills a cluster, edits its Services and pools as operators do, and returns its backup. */
async function live(t: ExecutionContext, dice: Dice, keepsRecords: boolean) {
  const { api, store, create, remove, advance, addressOf, pools: setPools } = await startSimulatedController(t, pools)
  const manifests = new Map(names.map((name, i) => [name, chooseManifest(dice, i)]))
  for (const name of shuffle(names, dice)) await create(name, manifests.get(name))
  // s3 stays. A Service that has shared its reserved address would not get that back without it.
  const removable = names.filter((name) => name !== "s3")
  for (const name of shuffle(removable, dice).slice(0, 2)) {
    await remove(name)
    manifests.delete(name)
  }
  for (const [name, manifest] of manifests) {
    const [address = ""] = addressOf(name).split(" ")
    if (address === "" || manifest.ipFamilyPolicy === "RequireDualStack" || dice(4) > 0) continue
    manifests.set(name, { ...manifest, loadBalancerIP: address })
    api.changeService(`ns/${name}`, { loadBalancerIP: address })
    await advance()
  }
  // A note is only a request, which gets no excluded address, and none from a pool that the Service does not request.
  const marks = keepsRecords && dice(2) === 0 ? { exclude: "10.0.1.1-10.0.1.2" } : {}
  const final: PoolSpecs = { ...pools, b: { ...pools.b, autoAssign: !keepsRecords || dice(2) === 0, marks } }
  setPools(final)
  await advance(5_000)

  const services = [...manifests].map(([name, manifest]) => {
    const { annotations = {} } = keepsRecords ? manifest : (api.services.get(`ns/${name}`) ?? {})
    return { name, manifest: { ...manifest, annotations }, addresses: addressOf(name) }
  })
  return { services, pools: final, assignments: store.stored?.data["assignments"] ?? "" }
}

for (const keepsRecords of [true, false])
  for (let round = 0; round < 15; round++)
    test(`a restore ${keepsRecords ? "with records" : "with notes alone"} changes no address, round ${round}`, async (t) => {
      const { random } = simulate(seed * 1_000 + round).environment("dice")
      const dice: Dice = (limit) => random.u32() % limit
      const backup = await live(t, dice, keepsRecords)

      const { store, create, advance, addressOf, environment, pools: setPools } = await startSimulatedController(t, {})
      if (keepsRecords) store.replace({ assignments: backup.assignments })
      let restored: PoolSpecs = {}
      const steps = [
        ...Object.entries(backup.pools).map(
          ([name, pool]) =>
            () =>
              setPools((restored = { ...restored, [name]: pool })),
        ),
        ...backup.services.map(
          ({ name, manifest }) =>
            () =>
              create(name, { ...manifest, uid: `restored-${name}`, createdAtMs: environment.clock.wallMs() }),
        ),
      ]
      for (const step of shuffle<() => unknown>(steps, dice)) {
        await advance(keepsRecords ? dice(120_000) : dice(2_000))
        await step()
      }
      await advance(2 * restoreQuietMs)

      const served = backup.services.filter(({ addresses }) => addresses !== "")
      t.true(served.length > 3)
      t.deepEqual(
        served.map(({ name }) => `${name} ${addressOf(name)}`),
        served.map(({ name, addresses }) => `${name} ${addresses}`),
        `seed ${seed}`,
      )
    })
