import test from "ava"
import type { ProbeContext } from "../../../../actors/probe/context.ts"
import { HandshakeWatches } from "../../../../actors/probe/watches.ts"
import { ok } from "../../../../common/result.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"

test("a watch reports the packets that the taps of all its addresses have missed", (t) => {
  const bare = simulate(1).environment("node", { addresses: ["192.0.2.1"] })
  const environment = { ...bare, packets: { ...bare.packets, tapHandshakes: () => ok(() => 3) } }
  const toContext = (subject: object) => ({ environment, subject }) as unknown as ProbeContext
  const watches = new HandshakeWatches()
  const started = watches.start(toContext({ addresses: ["192.0.2.10", "2001:db8::10"] }))
  const watch = "observation" in started ? started.observation : undefined
  t.deepEqual(watches.end(toContext({ watch })), { observation: { handshakes: [], omitted: 6 } })
})
