import { once } from "node:events"
import fs from "node:fs"
import net from "node:net"
import { setTimeout as sleep } from "node:timers/promises"
import { ok } from "../../../common/result.ts"
import { takeOverFromFrrK8s } from "../../../daemon/frr/hand-over.ts"
import { memoryLog } from "../../support/kubernetes/client/fake-api.ts"
import { requires } from "../../support/requires.ts"

const test = requires(() => (fs.existsSync("/proc/net/tcp") ? undefined : "needs Linux"))

test("the next backend starts only when FRR has closed its connection to the router", async (t) => {
  const router = net.createServer((socket) => socket.on("error", () => undefined).resume()).listen(0, "127.0.0.1")
  await once(router, "listening")
  t.teardown(() => void router.close())
  const { port } = router.address() as net.AddressInfo
  const frr = net.connect(port, "127.0.0.1")
  await once(frr, "connect")

  const configuration = {
    spec: {
      bgp: {
        routers: [
          {
            neighbors: [
              { address: "127.0.0.1", port },
              { address: "192.0.2.1", port },
            ],
          },
        ],
      },
    },
  }
  const deleted = Promise.withResolvers<unknown>()
  const host = { desire: deleted.resolve, follow: () => ({ stop: () => undefined }) }
  const log = { ...memoryLog(), warn: (message: string) => void t.fail(message) }
  const where = { namespace: "frr-k8s-system", nodeName: "a" }
  const takenOver = takeOverFromFrrK8s({ request: async () => ok(configuration) }, host, where, log)
  t.is(await deleted.promise, undefined)
  t.is(await Promise.race([takenOver, sleep(500, "waiting")]), "waiting")
  frr.end()
  t.deepEqual(await takenOver, ["127.0.0.1"], "the other peer was down before")
})
