import test from "ava"
import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { createBootCheck } from "../../../daemon/boot.ts"
import type { HandOver } from "../../../daemon/frr/hand-over.ts"
import { createReadinessCheck, type ReadinessParts } from "../../../daemon/readiness.ts"

const router = { name: "router", address: "192.0.2.1", state: "established" }
const healthy = {
  synced: true,
  configuration: { loaded: true },
  gossip: { settled: true },
  layer2Duty: "selected",
  awaitedPeers: [],
  sessions: [router],
}

/** Returns a probe. It takes how the status differs from a healthy one, or "silent", and the time since the last probe. */
function start(parts: Partial<ReadinessParts> = {}) {
  let nowMs = 5_000
  let status: SpeakerStatus | undefined
  const check = createReadinessCheck({
    queryStatus: async () => status,
    isBootStart: async () => false,
    describeGossip: () => undefined,
    takenOver: undefined,
    usesFrrK8s: false,
    clock: { monotonicMs: () => nowMs },
    ...parts,
  })
  return (changes: object | "silent", afterMs = 0) => {
    status = changes === "silent" ? undefined : ({ ...healthy, ...changes } as unknown as SpeakerStatus)
    nowMs += afterMs
    return check()
  }
}

const hourMs = 3_600_000
const atBoot = { isBootStart: async () => true }
const inherit = (...peers: string[]) => ({ takenOver: Promise.resolve({ peers, finish: () => undefined }) })
const invalid = /^the configuration is invalid/
const halted = /^waiting for the BGP sessions that frr-k8s had: 192\.0\.2\.1\. To go on without them, delete /
const waitsForRouter = { awaitedPeers: ["router"] }
const forRouter = "waiting up to 30 s for these BGP peers to get this node's routes: router"

/** Each row has a status, the reason to wait or undefined, and how the speaker was started. */
const rows: Record<string, readonly [object | "silent", RegExp | undefined, Partial<ReadinessParts>?]> = {
  "all is well": [{}, undefined],
  "the speaker does not answer": ["silent", /^waiting for the initial sync/],
  "the first lists are missing": [{ synced: false }, /^waiting for the initial sync/, atBoot],
  "NET_RAW is missing for layer 2": [{ lacksNetRaw: true }, /lacks the capability NET_RAW/, atBoot],
  "NET_RAW is missing with BGP alone": [{ lacksNetRaw: true, layer2Duty: undefined }, undefined],
  "a pool is invalid": [{ configuration: {} }, invalid],
  "a pool is invalid at boot": [{ configuration: {} }, invalid, atBoot],
  "a BGP resource is invalid": [{ configuration: { partial: true } }, invalid],
  "a BGP resource is invalid at boot": [{ configuration: { partial: true } }, undefined, atBoot],
  "gossip is off": [{ gossip: "off" }, undefined],
  "gossip has not settled": [{ gossip: { settled: false } }, /^the speaker has not joined/, atBoot],
  "gossip cannot start": [{ gossip: "unknown" }, /^no key$/, { describeGossip: () => "no key" }],
  "the layer 2 thread starts": [{ layer2Duty: "starting" }, /^waiting for the layer 2 thread$/],
  "the BGP thread starts": [{ ...waitsForRouter, sessions: [] }, /^waiting for the BGP backend to start$/],
  "the node has no peer": [{ sessions: [] }, undefined],
  "FRR has loaded nothing": [{ awaitsFrr: true }, /^waiting for FRR to load the configuration$/],
  "frr-k8s has loaded nothing": [{ awaitsFrr: true }, /needs a Pod of frr-k8s on this node$/, { usesFrrK8s: true }],
  "FRR rejects its file": [
    { awaitsFrr: true, problem: "typo" },
    /^FRR has never loaded .*: typo$/,
    { usesFrrK8s: true },
  ],
  "FRR rejects its file at boot": [{ awaitsFrr: true, problem: "typo" }, undefined, atBoot],
  "frr-k8s keeps its sessions": [
    {},
    /^waiting for frr-k8s to close/,
    { takenOver: new Promise<HandOver>(() => undefined) },
  ],
  "an inherited session lacks routes": [waitsForRouter, halted, inherit("192.0.2.1")],
  "an inherited session is not reported": [{ sessions: [] }, halted, inherit("192.0.2.1")],
  "an inherited peer is unresolved": [
    { sessions: [{ ...router, address: "", state: "idle" }] },
    halted,
    inherit("192.0.2.1"),
  ],
  "an inherited peer has a new address": [
    { sessions: [{ ...router, address: "192.0.2.2" }] },
    undefined,
    inherit("192.0.2.1"),
  ],
}
for (const [title, [status, expected, parts]] of Object.entries(rows))
  test(`${title}: ${expected ? "not ready, also after an hour" : "ready"}`, async (t) => {
    const probe = start(parts)
    for (const reason of [await probe(status), await probe(status, hourMs)])
      if (expected) t.regex(reason ?? "ready", expected)
      else t.is(reason, undefined)
  })

test("a speaker is ready once every peer has its routes, and stays ready", async (t) => {
  const probe = start()
  t.is(await probe({ awaitedPeers: undefined }), "the state of the BGP sessions is not known yet")
  t.is(await probe(waitsForRouter), forRouter)
  t.is(await probe({}), undefined)
  t.is(await probe(waitsForRouter), undefined)
  t.is(await probe("silent"), undefined)
})

test("a router that is down delays readiness by 30 s, also if a probe gets no answer meanwhile", async (t) => {
  const probe = start()
  await probe(waitsForRouter)
  await probe("silent", 10_000)
  t.is(await probe(waitsForRouter, 19_999), forRouter)
  t.is(await probe(waitsForRouter, 1), undefined)
})

for (const [what, status] of Object.entries({ "the BGP thread": { sessions: [] }, FRR: { awaitsFrr: true } }))
  test(`the time in which ${what} loads does not count against the router`, async (t) => {
    const probe = start()
    await probe({ awaitedPeers: undefined })
    await probe({ ...waitsForRouter, ...status }, hourMs)
    await probe(waitsForRouter, hourMs)
    t.is(await probe(waitsForRouter, 29_999), forRouter)
    t.is(await probe(waitsForRouter, 1), undefined)
  })

test("a ready speaker without NET_RAW is unready while an L2Advertisement selects its node", async (t) => {
  const probe = start()
  t.is(await probe({ lacksNetRaw: true, layer2Duty: undefined }), undefined)
  t.regex((await probe({})) ?? "ready", /NET_RAW/)
  t.regex((await probe("silent")) ?? "ready", /NET_RAW/)
  t.is(await probe({ ...waitsForRouter, layer2Duty: undefined }), undefined)
})

test("the hand-over from frr-k8s ends when the speaker is ready, which a peer that frr-k8s lacked only delays", async (t) => {
  let isFinished = false
  const probe = start({ takenOver: Promise.resolve({ peers: ["192.0.2.1"], finish: () => (isFinished = true) }) })
  await probe({ awaitedPeers: ["dead"] })
  t.false(isFinished)
  t.is(await probe({ awaitedPeers: ["dead"] }, 30_000), undefined)
  t.true(isFinished)
})

test("the API server is asked about a rollout only if that matters, and until it answers", async (t) => {
  const answers = [undefined, false, true]
  const probe = start({ isBootStart: createBootCheck(true, async () => answers.shift()) })
  await probe({ synced: false })
  t.is(answers.length, 3)
  const partial = { ...waitsForRouter, configuration: { partial: true } }
  t.regex((await probe(partial)) ?? "ready", invalid)
  t.deepEqual([await probe(partial), await probe(partial)], [forRouter, forRouter])
})

test("neither an upgrade soon after a boot nor a restart long after it counts as a start with the node", async (t) => {
  t.false(await createBootCheck(true, async () => true)())
  t.false(await createBootCheck(false, async () => false)())
})
