// Tests when a Service's split-brain condition is set and cleared.
import test from "ava"
import {
  splitBrainCondition,
  type SpeakerFinding,
  decideCondition,
  reachableCondition,
} from "../../../decisions/service-conditions.ts"
import type { ServiceCondition } from "../../../config/objects.ts"

const byAlpha = 'split brain: gossip of node "alpha" calls "bravo" dead'
const byBravo = 'split brain: gossip of node "bravo" calls "alpha" dead'
const claim = (message: string, isFresh = true): SpeakerFinding => ({
  reason: "GossipSplit",
  message,
  isFresh,
})
const conditionWith = (message: string): ServiceCondition => ({ status: "True", reason: "GossipSplit", message })
const healed: ServiceCondition = { status: "False", reason: "Healed", message: "over" }

type Row = readonly [string, ServiceCondition | undefined, readonly SpeakerFinding[], string | undefined]
const rows: readonly Row[] = [
  ["there is no report", undefined, [], undefined],
  ["one node reports it", undefined, [claim(byAlpha)], byAlpha],
  ["again after one that was over", healed, [claim(byAlpha)], byAlpha],
  ["the Service already has this message", conditionWith(byAlpha), [claim(byAlpha)], undefined],
  [
    "the other node reports it too, and the first message stays",
    conditionWith(byAlpha),
    [claim(byBravo), claim(byAlpha)],
    undefined,
  ],
  ["only the other node reports it now", conditionWith(byAlpha), [claim(byBravo)], byBravo],
  ["no node reports it any more", conditionWith(byAlpha), [], "Healed"],
  ["it was over already", healed, [], undefined],
  ["a stale report creates no condition", healed, [claim(byAlpha, false)], undefined],
  ["a stale report keeps a condition", conditionWith(byBravo), [claim(byAlpha, false)], undefined],
]
for (const [name, present, claims, expected] of rows) {
  test(name, (t) => {
    const written = decideCondition(splitBrainCondition, present, claims)
    if (expected === "Healed") t.like(written, { status: "False", reason: "Healed" })
    else t.deepEqual(written, expected === undefined ? undefined : conditionWith(expected))
    // An unchanged condition is not written again.
    if (written !== undefined) t.is(decideCondition(splitBrainCondition, written, claims), undefined)
  })
}

test("a condition with positive polarity is False during a problem", (t) => {
  const message = "default/web does not answer at 192.0.2.10: the ARP replies from bravo are probably lost in transit"
  const wrong = decideCondition(reachableCondition, undefined, [{ reason: "NoReply", message, isFresh: true }])
  t.deepEqual(wrong, { status: "False", reason: "NoReply", message })
  t.like(decideCondition(reachableCondition, wrong, []), { status: "True" })
  // The node's own report is more specific, but proves nothing alone.
  const own: SpeakerFinding = {
    reason: "RequestsLost",
    message: "the ARP requests are lost",
    isFresh: true,
  }
  const both: readonly SpeakerFinding[] = [{ reason: "NoReply", message, isFresh: true }, own]
  t.like(decideCondition(reachableCondition, wrong, both), { status: "False", reason: "RequestsLost" })
  t.like(decideCondition(reachableCondition, wrong, [own]), { status: "True" })
})

test("identical reports of a thousand speakers are aggregated in one pass", (t) => {
  let reads = 0
  const report: SpeakerFinding = {
    get reason() {
      reads++
      return "NoSession" as const
    },
    message: "default/web does not answer at 192.0.2.10: no BGP session with router",
    nodes: 1000,
    isFresh: true,
  }
  const reports = Array.from({ length: 1000 }, () => report)
  t.like(decideCondition(reachableCondition, undefined, reports), { status: "False" })
  t.true(reads < 10_000, `${reads} reads`)
  t.is(decideCondition(reachableCondition, undefined, reports.slice(1)), undefined, "one node may have a session")
})
