import { once } from "node:events"
import http from "node:http"
import path from "node:path"
import test from "ava"
import { followHistory } from "../../../ui/model/history.ts"
import { temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"

test("who has seen enough does not wait for speakers that have nothing to say", async (t) => {
  const waiting = Promise.withResolvers<http.IncomingMessage>()
  const speaker = http.createServer((request, response) => {
    if (request.url?.includes("wait=") === true) waiting.resolve(request)
    else response.end(JSON.stringify({ name: "node-1", next: "a1", entries: [] }))
  })
  const at = path.join(temporaryDirectory(), "speaker.sock")
  await once(speaker.listen(at), "listening")
  const find = async () => ({ daemons: [{ name: "node-1", component: "speaker" as const, at }], missing: [] })
  const past = followHistory(find, () => undefined)
  const { socket } = await waiting.promise
  const stoppedMs = performance.now()
  past.stop()
  await once(socket, "close")
  // A question that stays open waits for 20 s. Then `troupe top` does not end at once when somebody presses q.
  t.true(performance.now() - stoppedMs < 10_000)
  speaker.close()
})
