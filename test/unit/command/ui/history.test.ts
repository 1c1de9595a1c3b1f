import { once } from "node:events"
import http from "node:http"
import path from "node:path"
import test from "ava"
import { watchHistory } from "../../../../command/ui/model/history.ts"
import { temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"

test("stopping aborts pending long polls", async (t) => {
  const waiting = Promise.withResolvers<http.IncomingMessage>()
  const speaker = http.createServer((request, response) => {
    if (request.url?.includes("wait=") === true) waiting.resolve(request)
    else
      response.end(
        JSON.stringify({
          component: "speaker",
          name: "node-1",
          nowMs: Date.now(),
          next: "a1",
          subnets: [],
          entries: [],
        }),
      )
  })
  const at = path.join(temporaryDirectory(), "speaker.sock")
  await once(speaker.listen(at), "listening")
  const find = async () => ({ daemons: [{ name: "node-1", component: "speaker" as const, at }], missing: [] })
  const past = watchHistory(find, () => undefined)
  const { socket } = await waiting.promise
  const stoppedMs = performance.now()
  past.stop()
  await once(socket, "close")
  // A pending poll would delay the exit of `troupe top` by 20 s.
  t.true(performance.now() - stoppedMs < 10_000)
  speaker.close()
})
