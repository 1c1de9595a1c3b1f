import test, { type ExecutionContext } from "ava"
import { createInitialPoolWriter } from "../../../../kubernetes/client/writers/initial-pool.ts"
import { pool } from "../../../support/cli/small-cluster.ts"
import { embeddedCluster, ours } from "../../../support/kubernetes/client/embedded-cluster.ts"
import { accelerated, memoryLog } from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"

const versions = {
  IPAddressPool: "metallb.io/v1beta1",
  AddressSource: "troupe.dev/v1beta1",
  L2Advertisement: "metallb.io/v1beta1",
}
const range = "10.0.0.0/24"

async function stage(t: ExecutionContext) {
  const { server, client } = await embeddedCluster(t)
  const { objects } = server
  const { cluster } = await client()

  function start(addresses: string, mayWrite = async () => true) {
    const errors: (string | undefined)[] = []
    const writer = createInitialPoolWriter({
      cluster,
      namespace: ours,
      addresses,
      hasSources: true,
      mayWrite,
      reportError: (error) => void errors.push(error),
      log: memoryLog(),
      time: accelerated(100),
    })
    t.teardown(() => writer.stop())
    void writer.ensure()
    return { writer, errors }
  }

  return {
    objects,
    start,
    /** Plays a new leader until it has nothing left to do. */
    lead: async (addresses: string) => {
      const { writer, errors } = start(addresses)
      await until(() => errors.includes(undefined), "the writer has finished")
      await writer.stop()
    },
    list: () =>
      Object.entries(versions).flatMap(([kind, version]) =>
        objects.list(version, kind).map(({ metadata }) => `${kind} ${metadata.name}`),
      ),
    remove: (kind: keyof typeof versions, name = "initial") => objects.delete(versions[kind], kind, name, ours),
  }
}

for (const [addresses, kind] of [
  [range, "IPAddressPool"],
  ["dhcp", "AddressSource"],
] as const) {
  const both = [`${kind} initial`, "L2Advertisement initial"]

  test(`neither a deleted advertisement nor a deleted ${kind} returns`, async (t) => {
    const { lead, list, remove } = await stage(t)
    await lead(addresses)
    t.deepEqual(list(), both)

    remove("L2Advertisement")
    await lead(addresses)
    t.deepEqual(list(), [`${kind} initial`])

    remove(kind)
    for (const value of [addresses, "10.9.0.0/24"]) await lead(value)
    t.deepEqual(list(), [])
  })

  test(`a leader that ends between the two creations leaves no ${kind} unannounced`, async (t) => {
    const { start, lead, list } = await stage(t)
    let writes = 0
    const { writer } = start(addresses, async () => writes++ === 0)
    await until(() => writes > 1)
    await writer.stop()
    t.deepEqual(list(), ["L2Advertisement initial"])

    await lead(addresses)
    t.deepEqual(list(), both)
  })

  test(`an earlier ${kind} uses the value up, also if it is deleted later`, async (t) => {
    const { objects, lead, list, remove } = await stage(t)
    const spec = kind === "AddressSource" ? { dhcp: {} } : { addresses: ["10.9.0.0/24"] }
    objects.put({ apiVersion: versions[kind], kind, metadata: { name: "mine", namespace: ours }, spec })
    await lead(range)
    t.deepEqual(list(), [`${kind} mine`])

    remove(kind, "mine")
    await lead(range)
    t.deepEqual(list(), [])
  })
}

test("an invalid value creates nothing, and its error ends when the operator creates a pool", async (t) => {
  const { objects, start, list } = await stage(t)
  const { errors } = start(`${range},10.0.0.0/25`)
  await until(() => errors.length > 0)
  t.regex(errors[0] ?? "", /initialAddresses has created no pool: .*overlaps/)

  objects.put(pool("mine", [range]))
  await until(() => errors.includes(undefined))
  t.deepEqual(list(), ["IPAddressPool mine"])
})
