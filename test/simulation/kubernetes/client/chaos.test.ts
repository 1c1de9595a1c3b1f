import test from "ava"
import * as fc from "fast-check"
import { serviceCollection } from "../../../../kubernetes/client/connection/collections.ts"
import { getObjectAt, asString } from "../../../../common/json.ts"
import { Reflector } from "../../../../kubernetes/client/watch/reflector.ts"
import { connectTo, fakeApi, accelerated, status } from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"

const all = serviceCollection.path
const action = fc.constantFrom(
  ..."put put put remove again reset end garbage compact list-fails watch-fails watch-expires cut wait".split(" "),
)

test("the cache converges despite failures, and each object's events arrive in order", async (t) => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(action, fc.nat(5)), { minLength: 10, maxLength: 60 }), async (actions) => {
      const api = await fakeApi()
      const time = accelerated(500)
      const cluster = await connectTo(api, { time })

      const delivered = new Map<string, string>()
      const wrong: string[] = []
      const reflector = new Reflector<string>({
        cluster,
        collection: serviceCollection,
        time,
        keep: (object) => ["uid", "color"].map((name) => asString(getObjectAt(object, "metadata")[name])).join(),
        on: {
          changed(key, value) {
            const before = delivered.get(key)
            if (value === undefined && before === undefined) wrong.push(`${key} went without having come`)
            if (value !== undefined && before !== undefined && before.split(",")[0] !== value.split(",")[0])
              wrong.push(`${key} became another object without going first`)
            if (value === undefined) delivered.delete(key)
            else delivered.set(key, value)
          },
          restored() {},
          listed() {},
          connected() {},
          disconnected() {},
          missing() {},
          unwatchable() {},
        },
      })

      let count = 0
      for (const [what, n] of actions) {
        const name = `s${n}`
        const uid = api.objects(all).find(({ metadata }) => metadata.name === name)?.metadata["uid"] ?? `uid-${++count}`
        const object = { metadata: { name, namespace: "shop", uid, color: `${++count}` } }
        const isWatch = ({ url }: { url: URL }) => url.searchParams.has("watch")
        if (what === "put") api.put(all, object)
        if (what === "remove") api.remove(all, name)
        if (what === "again") {
          api.remove(all, name)
          api.put(all, { metadata: { ...object.metadata, uid: `uid-${++count}` } })
        }
        if (what === "reset") api.endWatches(all, "reset")
        if (what === "end") api.endWatches(all, "end")
        if (what === "garbage") api.writeRaw(all, "{\n")
        // Send half a line and stop.
        if (what === "cut") {
          api.writeRaw(all, '{"type":"ADDED","object":{"metadata":{"name":"ghost"')
          api.endWatches(all, "end")
        }
        if (what === "compact") api.compact()
        if (what === "list-fails") api.intercept((request) => !isWatch(request), status(500, "InternalError", "no"))
        if (what === "watch-fails") api.intercept(isWatch, (_, socket) => socket.resetAndDestroy())
        if (what === "watch-expires") api.intercept(isWatch, status(410, "Expired", "too old"))
        if (what === "wait" || n === 0) await new Promise((resolve) => setTimeout(resolve, n))
      }

      const store = () =>
        api
          .objects(all)
          .map(({ metadata }) => `shop/${metadata.name}=${[metadata["uid"], metadata["color"]].join()}`)
          .sort()
          .join(" ")
      const copy = () =>
        [...delivered]
          .map(([key, value]) => `${key}=${value}`)
          .sort()
          .join(" ")
      await until(
        () => api.watches() > 0 && copy() === store(),
        `the same on both sides after ${JSON.stringify(actions)}`,
      )
      t.deepEqual(wrong, [])
      await reflector.stop()
      await until(() => api.watches() === 0, "no watch open")
      await cluster.close()
      await api.close()
    }),
    { numRuns: 25 },
  )
})
