// Compares the drawing in `cluster/liveness/step.ts` with what `step` does.
import { readFileSync } from "node:fs"
import test from "ava"
import { type AddressEvent, type AddressView, standby } from "../../../../cluster/liveness/address-state.ts"
import { step } from "../../../../cluster/liveness/step.ts"
import { type Claim, claimKinds, claimRanks } from "../../../../protocols/heartbeat/message.ts"
import { ip } from "../../../support/arp/frames.ts"
import { randomFrom } from "../../../support/liveness/model.ts"

/** Returns each arrow as `from → to`. */
function readDrawing(): ReadonlySet<string> {
  const source = readFileSync(new URL("../../../../cluster/liveness/step.ts", import.meta.url), "utf8")
  const arrows = new Set<string>()
  // A part is a box, or an arrow outside of the boxes.
  for (const [part] of source.matchAll(/┌[^└]+|^ \* {3}\w.*►.*/gm)) {
    const sources = part.matchAll(/^ \* [│ ] ([\w-]+)/gm).toArray()
    for (const [, targets = ""] of part.matchAll(/► ([\w-]+(?:, [\w-]+)*)/g))
      for (const to of targets.split(", "))
        for (const [, from] of sources) if (from !== to) arrows.add(`${from} → ${to}`)
  }
  return arrows
}

const random = randomFrom(1)
const pick = <const T>(...values: readonly T[]): T => values[Math.floor(random() * values.length)] as T
const pickFlag = () => pick(true, false)
const pickPeer = () => pick("a", "c")

function pickEvent(nowMs: number): AddressEvent {
  const [from, mac] = [pickPeer(), ""]
  const claim: Claim = { kind: pick(...claimKinds), rank: pick(...claimRanks), sinceMs: pick(0, nowMs) }
  // The type makes sure that no kind is missing.
  const events: { [Kind in AddressEvent["kind"]]: Omit<AddressEvent & { kind: Kind }, "kind"> } = {
    lead: { replaced: pick(from, undefined) },
    follow: { to: pick(from, undefined), needsHandover: pickFlag() },
    "stand-in": { state: { kind: pick("standing-in", "unheard"), owner: from, mac } },
    ping: { from, mac, claim },
    ack: { from, mac, claim, sentMs: pick(0, nowMs) },
    announcement: { from, mac, isResponsive: pickFlag() },
    reply: { from, mac },
    holder: { from, mac },
    successor: { from, mac },
    "peer-up": { from, wasAway: pickFlag() },
    reannounce: { minAgeMs: 0 },
    listen: {},
    listened: {},
    inherit: {},
    cease: {},
    resume: {},
    "handed-over": {},
    timer: {},
  }
  // Acks have by far the most cases.
  const [kind, fields] = random() < 0.3 ? ["ack", events.ack] : pick(...Object.entries(events))
  return { kind, ...fields } as AddressEvent
}

function pickView(nowMs: number): AddressView {
  const address = ip("192.0.2.1")
  const toMember = (name: string) => ({ name, address, port: 0, macs: [], state: pick("alive", "dead", "left") })
  const settings = { liveness: pickFlag(), conflictPolicy: "cease", detectionMs: 0, restartMs: 0 } as const
  return {
    ip: address,
    role: pick("own", "standby", "handing-over"),
    ahead: ["a", "c"].filter(pickFlag),
    elsewhere: ["a", "c"].filter(pickFlag),
    config: { self: "b", mac: "", ...settings, ...(pickFlag() && { isStale: true }) },
    members: new Map(["a", "c"].map((name) => [name, toMember(name)])),
    nowMs,
    wallMs: nowMs,
    gossipLink: { mac: "", isUp: pickFlag(), sinceMs: 0 },
    announcer: pickPeer(),
    isListening: pickFlag(),
    isHeldDown: pickFlag(),
    isDeaf: pickFlag,
    isReachable: pickFlag,
    isPresent: pickFlag,
  }
}

/** Tries any event in any circumstances, on states that have occurred. Returns each change as `from → to`. */
function explore(expected: ReadonlySet<string>): ReadonlySet<string> {
  const [states, changes] = [new Map([[standby.kind, { state: standby, atMs: 0 }]]), new Set<string>()]
  // It goes on for longer while an expected change is missing.
  for (let i = 0; i < 20_000 || (i < 500_000 && !expected.isSubsetOf(changes)); i++) {
    const { state, atMs } = pick(...states.values())
    const nowMs = atMs + pick(1, 100, 2000, 20_000)
    const [next] = step(state, pickEvent(nowMs), pickView(nowMs))
    if (next !== state) states.set(next.kind, { state: next, atMs: nowMs })
    if (next.kind !== state.kind) changes.add(`${state.kind} → ${next.kind}`)
  }
  return changes
}

test("the drawing shows each change of state, and no other", (t) => {
  const drawn = readDrawing()
  const occurred = explore(drawn)
  t.deepEqual([...occurred.difference(drawn)], [], "these occur, but are not drawn")
  t.deepEqual([...drawn.difference(occurred)], [], "these are drawn, but do not occur")
})
