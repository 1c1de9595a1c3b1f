import test from "ava"
import { type SilenceEvidence, classifySilence } from "../../../../cluster/liveness/silence.ts"

const gone: SilenceEvidence = { missedPings: 6, silentMs: 90, timeoutMs: 15, port: "no-answer", wasSeen: true }

/** Each case lists the weakest evidence that suffices. */
const cases: readonly (readonly [string, Partial<SilenceEvidence>, string])[] = [
  ["a silent kernel", {}, "node-gone"],
  ["a silent kernel behind a slow link", { timeoutMs: 600, silentMs: 1700 }, "node-gone"],
  ["a port that accepts", { port: "accepts", silentMs: 400 }, "heartbeat-timeout"],
  ["a port that was never open", { port: "unknown", silentMs: 400 }, "heartbeat-timeout"],
  ["a peer that was never seen", { port: "unknown", wasSeen: false, silentMs: 690 }, "not-on-segment"],
]

for (const [title, change, cause] of cases)
  test(`${title} needs six missed pings and the full wait`, (t) => {
    const evidence = { ...gone, ...change }
    t.is<unknown, string>(classifySilence(evidence), cause)
    t.is(classifySilence({ ...evidence, silentMs: evidence.silentMs - 1 }), undefined)
    t.is(classifySilence({ ...evidence, missedPings: 5 }), undefined)
  })

test("a refused connection needs four missed pings and no wait", (t) => {
  t.is(classifySilence({ ...gone, port: "refused", silentMs: 0, missedPings: 4 }), "process-dead")
  t.is(classifySilence({ ...gone, port: "refused", missedPings: 3 }), undefined)
})
