import { once } from "node:events"
import http from "node:http"
import path from "node:path"
import { setTimeout } from "node:timers/promises"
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

test("a daemon that does not answer holds up no other daemon's history", async (t) => {
  const asked = new Set<string>()
  const allAsked = Promise.withResolvers<void>()
  const directory = temporaryDirectory()
  const daemons = Array.from({ length: 40 }, (_, i) => ({ name: `node-${i}`, at: path.join(directory, `${i}.sock`) }))
  for (const { name, at } of daemons) {
    const speaker = http.createServer(({ url }, response) => {
      if (asked.add(name).size === daemons.length) allAsked.resolve()
      if (name === "node-0" || url?.includes("wait=") === true) return
      const history = { component: "speaker", name, nowMs: Date.now(), next: "a1", subnets: [], entries: [] }
      response.end(JSON.stringify(history))
    })
    t.teardown(() => speaker.close().closeAllConnections())
    await once(speaker.listen(at), "listening")
  }

  const past = watchHistory(
    async () => ({ daemons, missing: [] }),
    () => undefined,
  )
  t.teardown(past.stop)
  await allAsked.promise
  t.deepEqual(past.getTimeline("").errors, [])
})

test("the first histories of many daemons are merged in few steps, and none is left out", async (t) => {
  const count = 64
  const at = path.join(temporaryDirectory(), "speaker.sock")
  let turn = Promise.resolve()
  let served = 0
  const speaker = http.createServer(({ url }, response) => {
    if (url?.includes("wait=") === true) return
    // Each answer comes too late for the batch of the one before.
    turn = turn.then(async () => {
      await setTimeout(60)
      const entries = [{ type: "stopped", atMs: ++served }]
      const name = `node-${served}`
      response.end(JSON.stringify({ component: "speaker", name, nowMs: Date.now(), next: "a1", subnets: [], entries }))
    })
  })
  t.teardown(() => speaker.close().closeAllConnections())
  await once(speaker.listen(at), "listening")

  const daemons = Array.from({ length: count }, (_, i) => ({ name: `node-${i}`, at }))
  const complete = Promise.withResolvers<void>()
  let merges = 0
  const past = watchHistory(
    async () => ({ daemons, missing: [] }),
    () => {
      merges++
      if (past.entries().length === count) complete.resolve()
    },
  )
  t.teardown(past.stop)
  await complete.promise
  t.true(merges <= count / 2, `${merges} merges`)
})

test("a node whose link goes down stays in its segment", async (t) => {
  const answers = [["10.244.1.0/24", "192.0.2.0/24"], ["10.244.1.0/24"]]
  const drained = Promise.withResolvers<void>()
  const speaker = http.createServer((_, response) => {
    const subnets = answers.shift()
    if (subnets === undefined) return drained.resolve()
    const history = { component: "speaker", name: "node-1", nowMs: Date.now(), next: "a1", subnets, entries: [] }
    response.end(JSON.stringify(history))
  })
  const at = path.join(temporaryDirectory(), "speaker.sock")
  t.teardown(() => speaker.close().closeAllConnections())
  await once(speaker.listen(at), "listening")

  const past = watchHistory(
    async () => ({ daemons: [{ name: "node-1", at }], missing: [] }),
    () => undefined,
  )
  t.teardown(past.stop)
  await drained.promise
  t.deepEqual(past.subnets.get("node-1"), ["10.244.1.0/24", "192.0.2.0/24"])
})
