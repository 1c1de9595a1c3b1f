// The controller's annotations on a Service that another program owns.
import ava from "ava"
import { noteAnnotation } from "../../../../decisions/allocation/note.ts"
import { poolAnnotation } from "../../../../decisions/allocation/request.ts"
import { startSimulatedController } from "../../../support/allocator/simulated.ts"

const test = ava.serial

test("a note that was removed comes back only with other addresses", async (t) => {
  const { api, create, advance, restart } = await startSimulatedController(t, { p: ["10.0.0.1-10.0.0.9"] })
  const readNote = () => api.services.get("ns/web")?.annotations[noteAnnotation]
  await create("web")
  t.is(readNote(), "ns/web 10.0.0.1")
  api.changeService("ns/web", { annotations: { [poolAnnotation]: "p" } })
  await restart()
  t.is(api.writes.length, 1)
  api.changeService("ns/web", { annotations: {} })
  await advance()
  t.deepEqual(api.services.get("ns/web")?.annotations, { [poolAnnotation]: "p" })
  api.changeService("ns/web", { loadBalancerIP: "10.0.0.5" })
  await advance()
  t.is(readNote(), "ns/web 10.0.0.5")
})

test("a pending Service gets its note once", async (t) => {
  const { api, create, advance } = await startSimulatedController(t, { p: ["10.0.0.1/32"] })
  await create("web", { loadBalancerIP: "10.9.0.1" })
  t.regex(api.services.get("ns/web")?.annotations[noteAnnotation] ?? "", /none:/)
  api.changeService("ns/web", { annotations: {}, loadBalancerIP: "10.9.0.2" })
  await advance()
  t.is(api.writes.length, 2)
  t.deepEqual(api.services.get("ns/web")?.annotations, {})
})

test("the pool's annotation is given up after three removals in ten minutes, until the pool changes", async (t) => {
  const { api, create, advance, addressOf } = await startSimulatedController(t, {
    p: ["10.0.0.1/32"],
    q: ["10.0.1.1/32"],
  })
  const reset = async (annotations: Record<string, string>, waitMs = 50) => {
    api.changeService("ns/web", { annotations })
    await advance(waitMs)
    return api.services.get("ns/web")?.annotations[poolAnnotation]
  }
  await create("web")
  for (let round = 0; round < 4; round++) t.is(await reset({}, 301_000), "p")
  await advance(600_000)
  t.deepEqual([await reset({}), await reset({}), await reset({}), await reset({})], ["p", "p", undefined, undefined])
  t.is(api.events.filter(({ reason }) => reason === "AnnotationNotRestored").length, 1)
  t.is(addressOf("web"), "10.0.0.1")
  t.is(await reset({ "metallb.io/address-pool": "q" }), "q")
})
