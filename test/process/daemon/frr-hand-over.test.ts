import { once } from "node:events"
import fs from "node:fs"
import net from "node:net"
import { setTimeout as sleep } from "node:timers/promises"
import { getObjectAt } from "../../../common/json.ts"
import { ok } from "../../../common/result.ts"
import { takeOverFromFrrK8s } from "../../../daemon/frr/hand-over.ts"
import type { ApiRequest } from "../../../kubernetes/client/connection/api-client.ts"
import { memoryLog } from "../../support/kubernetes/client/fake-api.ts"
import { requires } from "../../support/requires.ts"

const test = requires(() => (fs.existsSync("/proc/net/tcp") ? undefined : "needs Linux"))

test("the next backend starts only when FRR has closed its connection, and a successor learns the peers", async (t) => {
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

  let stored: unknown = configuration
  const updated = Promise.withResolvers<void>()
  async function request({ verb, body }: ApiRequest) {
    if (verb === "update") {
      stored = body
      updated.resolve()
    }
    return ok(stored)
  }
  const host = { desire: () => (stored = undefined), follow: () => ({ stop: () => undefined }) }
  const log = { ...memoryLog(), warn: (message: string) => void t.fail(message) }
  const start = () => takeOverFromFrrK8s({ request }, host, { namespace: "frr-k8s-system", nodeName: "a" }, log)

  const takenOver = start()
  await updated.promise
  t.deepEqual(getObjectAt(stored)["spec"], {})
  t.is(await Promise.race([takenOver, sleep(500, "waiting")]), "waiting")

  frr.end()
  t.deepEqual((await takenOver).peers, ["127.0.0.1"], "the other peer was down before")
  t.deepEqual((await start()).peers, ["127.0.0.1"], "after a restart")

  stored = { ...getObjectAt(stored), ...configuration }
  t.deepEqual((await start()).peers, [], "after a rollback, with no session up")
  t.is(stored, undefined)
})
