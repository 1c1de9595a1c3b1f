import fs from "node:fs"
import test from "ava"
import { bfdActor } from "../../../../actors/bfd/bfd.ts"
import { drainingActor } from "../../../../actors/draining/draining.ts"
import { observerActor } from "../../../../actors/probe/observer.ts"
import { bgpActor } from "../../../../actors/session/bgp.ts"
import { listTopics } from "../../../../supervision/introspection.ts"
import { peerNamed } from "../../../support/configuration.ts"
import { cluster } from "../../../support/liveness/cluster.ts"
import { natInMemory } from "../../../support/nat.ts"
import { withoutKernel } from "../../../support/speaker/environment.ts"
import { plain } from "../../../support/speaker/harness.ts"
import { MemoryWitness } from "../../../support/witness/memory-store.ts"
import { ScriptedServer } from "../../../support/own-server.ts"

/** The names in a row of the table are the topic, its publisher and its subscribers. */
function readDocumentedTopics() {
  const text = fs.readFileSync(new URL("../../../../ARCHITECTURE.md", import.meta.url), "utf8")
  const section = text.split(/^## /m).find((part) => part.startsWith("Topics\n")) ?? ""
  const rows = section.match(/^\| `[^|]+\|[^|]+\|[^|]+/gm) ?? []
  const topics = rows.map((row) => {
    const [name = "", ...actors] = row.match(/[\w/-]+/g) ?? []
    const [publisher, ...subscribers] = actors.map((actor) => (actor.startsWith("/") ? actor : `/speaker/${actor}`))
    return { name, publisher, subscribers: subscribers.sort() }
  })
  return topics.sort((a, b) => (a.name < b.name ? -1 : 1))
}

test("ARCHITECTURE.md lists the topics of a speaker that uses every feature", async (t) => {
  const it = cluster(1, {
    nodeWatch: true,
    nat: natInMemory,
    speakerOf: () => ({ apiAddress: new ScriptedServer().config }),
    keyOf: () => "0123456789abcdef",
    witness: (nowMs) => new MemoryWitness(nowMs).store(),
    environmentOf: (_, environment) => withoutKernel(environment),
    threads: {
      bgp: { kind: "inline", actor: bgpActor, config: {} },
      bfd: { kind: "inline", actor: bfdActor, config: {} },
      draining: { kind: "inline", actor: drainingActor, config: { nodeName: "charlie", tableName: "troupe" } },
      observer: { kind: "inline", actor: observerActor, config: {} },
    },
  })
  const router = peerNamed("router", { myASN: 64500, peerASN: 64501, peerAddress: "10.0.0.254", bfdProfile: "bfd" })
  it.api.configure({ ...plain, peers: [router], bfdProfiles: [{ name: "bfd", labels: {}, spec: {} }] })
  await it.settled()
  // Four topics get a value only after a pause, a drain, a key rotation and the sharing of BFD's ports.
  it.sim.network.pause("charlie")
  await it.sim.runFor(3_000)
  it.sim.network.resume("charlie")
  await it.sim.runFor(3_000)
  it.drain("charlie", true)
  it.rotateKey("charlie", "fedcba9876543210")
  it.sharePorts("charlie")
  await it.sim.runFor(100)

  const read = async () => (await it.snapshot("charlie")?.then(listTopics)) ?? []
  const running = await read()
  // A shutdown gives the last topic its value, but ends others.
  void it.leave("charlie")
  await it.sim.runFor(1)
  const leave = (await read()).find(({ name }) => name === "leave")
  const topics = running.map((topic) => (topic.name === "leave" ? leave : topic))
  t.deepEqual(topics, readDocumentedTopics())
})
