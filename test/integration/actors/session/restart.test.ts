import anyTest from "ava"
import { spawn } from "node:child_process"
import { once } from "node:events"
import { fileURLToPath } from "node:url"
import type { DesiredBgpPeer } from "../../../../actors/session/messages.ts"
import { birdRouter } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { BirdControl } from "../../../support/session/bird-control.ts"
import { addLink, Bird, cleanUp, type Link } from "../../../support/session/routers.ts"
import { startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"

anyTest.after.always(cleanUp)

const live = requires(birdRouter).serial

const families = ["ipv4", "ipv6"] as const
const kept = ["198.51.100.7/32", "2001:db8:7::1/128"]
const leaving = ["203.0.113.9/32", "2001:db8:9::/64"]

const peer = ({ theirs }: Link, prefixes: readonly string[], peerASN = 64513): DesiredBgpPeer => ({
  name: "router",
  session: {
    myASN: 64512,
    peerASN,
    address: theirs,
    port: 179,
    holdSeconds: 90,
    families,
    gracefulRestart: { seconds: 120 },
  },
  routes: [{ localPref: 100, communities: [], prefixes }],
})

/** Polls BIRD for two routes, and counts how often they are missing. */
class Watch {
  readonly #control: BirdControl
  readonly #done: Promise<void>
  #stopped = false
  polls = 0
  missing = 0

  constructor(control: BirdControl) {
    this.#control = control
    this.#done = this.#run()
  }

  async #run(): Promise<void> {
    while (!this.#stopped) {
      for (const prefix of kept) {
        const shown = await this.#control.query(`show route ${prefix}`)
        this.polls++
        if (!shown.includes(prefix)) this.missing++
      }
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true
    await this.#done
    this.#control.close()
  }
}

for (const internal of [false, true]) {
  const asn = internal ? 64512 : 64513
  const kind = internal ? "internal" : "external"

  live(`BIRD, ${kind}: the BGP thread is killed; the routes never leave, those withdrawn meanwhile do`, async (t) => {
    const link = addLink()
    const bird = new Bird(link, { asn, peerAsn: 64512, families, extra: "graceful restart aware;" })
    await bird.start()
    const speaker = startSpeaker({ thread: true })
    const there = (prefix: string): boolean => bird.route(prefix) !== ""
    speaker.want(peer(link, [...kept, ...leaving], asn))
    await until(() => [...kept, ...leaving].every(there), "routes")
    await until(() => speaker.session("router")?.negotiated?.gracefulRestart === true, "agreed")
    const watch = new Watch(await BirdControl.open(bird.control))
    for (let round = 0; round < 3; round++) {
      t.true(await speaker.system.kill("/speaker/bgp"))
      // The restarted thread gets this state, so the omitted routes were withdrawn during the restart.
      speaker.want(peer(link, kept, asn))
      await until(() => !leaving.some(there), "withdrawn after End-of-RIB")
      await until(() => speaker.session("router")?.prefixesSent === 2, "back")
      if (round < 2) {
        speaker.want(peer(link, [...kept, ...leaving], asn))
        await until(() => leaving.every(there), "again")
      }
    }
    await watch.stop()
    t.true(watch.polls > 100, `polled ${watch.polls} times`)
    t.is(watch.missing, 0)
    speaker.want()
    await until(() => !kept.some(there), "removing the peer takes the routes at once", 5_000)
    await speaker.system.stop()
    await bird.stop()
  })
}

live("BIRD keeps the routes while a changed password or hold time brings the session down", async (t) => {
  const link = addLink()
  const bird = new Bird(link, {
    asn: 64513,
    peerAsn: 64512,
    families,
    extra: 'graceful restart aware; password "old";',
  })
  await bird.start()
  const speaker = startSpeaker({ thread: true })
  const want = (changes: object) =>
    speaker.want({ ...peer(link, kept), session: { ...peer(link, kept).session, password: "old", ...changes } })
  const isUp = () => speaker.session("router")?.prefixesSent === 2
  want({})
  await until(() => kept.every((prefix) => bird.route(prefix) !== ""), "routes")
  const watch = new Watch(await BirdControl.open(bird.control))

  want({ password: "new" })
  await until(() => !isUp() && watch.polls > 100, "down")
  want({})
  await until(isUp, "back")
  want({ holdSeconds: 30 })
  await until(() => speaker.session("router")?.negotiated?.holdSeconds === 30 && isUp(), "renegotiated")
  await watch.stop()
  t.is(watch.missing, 0)
  await speaker.system.stop()
  await bird.stop()
})

live("without graceful restart, the routes are withdrawn during a restart", async (t) => {
  const link = addLink()
  const bird = new Bird(link, { asn: 64513, peerAsn: 64512, families, extra: "graceful restart off;" })
  await bird.start()
  const speaker = startSpeaker({ thread: true })
  speaker.want(peer(link, kept))
  await until(() => kept.every((prefix) => bird.route(prefix) !== ""), "routes")
  const watch = new Watch(await BirdControl.open(bird.control))
  await until(() => watch.polls > 10, "watching")
  t.true(await speaker.system.kill("/speaker/bgp"))
  await until(() => watch.missing > 0, "away")
  await until(() => kept.every((prefix) => bird.route(prefix) !== ""), "back")
  await watch.stop()
  t.true(watch.missing > 0)
  await speaker.system.stop()
  await bird.stop()
})

live("with graceful restart, BIRD keeps the routes while the process is killed and restarted", async (t) => {
  const link = addLink()
  const bird = new Bird(link, { asn: 64513, peerAsn: 64512, families, extra: "graceful restart aware;" })
  await bird.start()
  const program = fileURLToPath(new URL("speaker-program.ts", import.meta.url))
  const start = (prefixes: readonly string[]) =>
    spawn(process.execPath, [program, JSON.stringify([peer(link, prefixes)])], { stdio: "inherit" })
  const there = (prefix: string): boolean => bird.route(prefix) !== ""
  const first = start([...kept, ...leaving])
  await until(() => [...kept, ...leaving].every(there), "routes")
  // The peer may keep routes of a session whose End-of-RIB it has seen.
  await until(() => /Established/.test(bird.query("show", "protocols", "all", "speaker")), "settled")
  const watch = new Watch(await BirdControl.open(bird.control))
  first.kill("SIGKILL")
  await once(first, "exit")
  const second = start(kept)
  try {
    await until(() => !leaving.some(there), "withdrawn after End-of-RIB")
    await watch.stop()
    t.true(watch.polls > 100, `polled ${watch.polls} times`)
    t.is(watch.missing, 0)
  } finally {
    second.kill("SIGKILL")
  }
  await bird.stop()
})
