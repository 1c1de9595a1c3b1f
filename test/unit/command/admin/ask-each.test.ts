import { Readable } from "node:stream"
import test from "ava"
import { askEach } from "../../../../command/admin/connect/ask-each.ts"
import type { Daemon } from "../../../../command/admin/connect/daemons.ts"

test("silent daemons hold up no other, few are asked at once, and the answers keep their order", async (t) => {
  const daemons = Array.from({ length: 100 }, (_, i) => ({ name: `${i}` }) as Daemon)
  const lastAsked = Promise.withResolvers<void>()
  let [open, mostOpen] = [0, 0]
  const answers = askEach(daemons, async (daemon) => {
    mostOpen = Math.max(mostOpen, ++open)
    if (daemon === daemons.at(-1)) lastAsked.resolve()
    await (Number(daemon.name) % 16 === 0 ? lastAsked.promise : new Promise(setImmediate))
    open--
    return daemon
  })
  t.deepEqual(await Readable.from(answers).toArray(), daemons)
  t.is(mostOpen, 16)
})
