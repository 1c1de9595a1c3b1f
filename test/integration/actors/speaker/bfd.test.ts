import test from "ava"
import { address, type Bird, Network } from "../../../support/bfd/network.ts"
import { until } from "../../../support/until.ts"
import { birdRouter } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import type { SessionStates, PeerCommand } from "./programs/bfd-speaker.ts"

const live = requires(birdRouter).serial

const networks: Network[] = []
test.after.always(async () => {
  for (const each of networks) await each.down()
})

const profile = { transmitInterval: 50, receiveInterval: 50, detectMultiplier: 3 }
const detectionMs = 150
/** Allows for scheduling delays on a busy machine. The hold time is 90 s. */
const slackMs = 3_000
const prefix = "203.0.113.10/32"

const seenBy = (net: Network): SessionStates | undefined => net.speaker.lines.at(-1) as SessionStates | undefined
const hasRoute = (bird: Bird): boolean => bird.query("show", "route", prefix).includes(prefix)

async function sees(net: Network, what: string, so: (seen: SessionStates) => boolean): Promise<SessionStates> {
  const find = () => {
    const seen = seenBy(net)
    return seen !== undefined && so(seen) ? seen : undefined
  }
  return until(find, () => `${what}; ${JSON.stringify(seenBy(net))}`)
}

async function watched(name: string): Promise<{ readonly net: Network; readonly bird: Bird }> {
  const net = new Network(name, new URL("./programs/bfd-speaker.ts", import.meta.url))
  networks.push(net)
  const bird = await net.bird(
    "client",
    'interface "eth0" { interval 50 ms; multiplier 3; };',
    `protocol bgp speaker {
  local ${address.client} as 64501;
  neighbor ${address.host} as 64500;
  passive; bfd on; hold time 90; error wait time 1, 2;
  ipv4 { import all; export none; };
}
`,
  )
  const command: PeerCommand = { peer: { myASN: 64500, peerASN: 64501, peerAddress: address.client }, profile }
  net.speaker.send(command)
  await sees(net, "both up", isUp)
  await until(() => hasRoute(bird), "BIRD has no route")
  return { net, bird }
}

const isUp = ({ bgp, bfd, settled }: SessionStates): boolean => bgp === "established" && bfd === "up" && settled

/** Returns the time from `fromMs` until the BGP session went down. */
async function downAfterMs(net: Network, fromMs: number): Promise<number> {
  // On a loaded machine, the session may have flapped before.
  const before = seenBy(net)?.losses ?? 0
  await sees(net, "BGP down", ({ bgp, losses = 0 }) => bgp !== "established" && losses > before)
  // Take the first change after `fromMs`, because connection attempts follow at once.
  const first = (net.speaker.lines as SessionStates[]).find(
    ({ bgp, sinceMs = 0 }) => bgp !== "established" && sinceMs >= fromMs,
  )
  return (first?.sinceMs ?? Number.NaN) - fromMs
}

live("on link loss, BFD takes BGP down before the hold time, and both recover with the link", async (t) => {
  const { net, bird } = await watched("blink")
  const cutMs = Date.now()
  net.link("down")
  const afterMs = await downAfterMs(net, cutMs)
  t.log(`BGP down ${afterMs} ms after the link`)
  t.true(afterMs < detectionMs + slackMs, `down after ${afterMs} ms`)
  t.regex(seenBy(net)?.lastError ?? "", /BFD lost the path to the peer; sent NOTIFICATION Cease\/BFD Down/)
  t.true(await until(() => !hasRoute(bird)))
  net.link("up")
  await sees(net, "both up again", isUp)
  t.true(await until(() => hasRoute(bird)))
})

live("BFD takes BGP down while the router is paused, and both recover when it resumes", async (t) => {
  const { net, bird } = await watched("bstill")
  const stopMs = Date.now()
  process.kill(bird.program.pid, "SIGSTOP")
  const afterMs = await downAfterMs(net, stopMs)
  process.kill(bird.program.pid, "SIGCONT")
  t.log(`BGP down ${afterMs} ms after the router stood still`)
  t.true(afterMs < detectionMs + slackMs, `down after ${afterMs} ms`)
  await sees(net, "both up again", isUp)
  t.true(await until(() => hasRoute(bird)))
})

live("the router drops the route of a paused speaker long before the hold time", async (t) => {
  const { net, bird } = await watched("bself")
  const stopMs = Date.now()
  process.kill(net.speaker.pid, "SIGSTOP")
  t.true(await until(() => !hasRoute(bird)))
  const afterMs = Date.now() - stopMs
  process.kill(net.speaker.pid, "SIGCONT")
  t.log(`route gone ${afterMs} ms after the speaker stood still`)
  t.true(afterMs < detectionMs + slackMs, `gone after ${afterMs} ms`)
  await sees(net, "both up again", isUp)
  t.true(await until(() => hasRoute(bird)))
})
