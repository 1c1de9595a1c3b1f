import test from "ava"
import { parseMemberlistSettings } from "../../../daemon/memberlist-file.ts"
import { resolveSwimSettings } from "../../../cluster/swim/settings.ts"

const whole = {
  TCPTimeout: "10s",
  IndirectChecks: 3,
  RetransmitMult: 4,
  SuspicionMult: 4,
  SuspicionMaxTimeoutMult: 6,
  PushPullInterval: "30s",
  ProbeTimeout: "500ms",
  ProbeInterval: "1s",
  DisableTcpPings: false,
  AwarenessMaxMultiplier: 8,
  GossipNodes: 3,
  GossipInterval: "200ms",
  GossipToTheDeadTime: "30s",
  GossipVerifyIncoming: true,
  GossipVerifyOutgoing: true,
  EnableCompression: true,
  HandoffQueueDepth: 1024,
  UDPBufferSize: 1400,
  QueueCheckInterval: "30s",
}
const read = (change: Readonly<Record<string, unknown>> = {}) =>
  parseMemberlistSettings(JSON.stringify({ ...whole, ...change }))

test("MetalLB's explicit defaults equal the LAN profile", (t) => {
  t.deepEqual(read(), { ok: true, value: resolveSwimSettings("lan") })
})

test("every key is applied, regardless of case", (t) => {
  const { ProbeInterval, ...rest } = whole
  const result = parseMemberlistSettings(JSON.stringify({ ...rest, probeinterval: "250ms", GossipNodes: 5 }))
  t.deepEqual(result, {
    ok: true,
    value: { ...resolveSwimSettings("lan"), probeIntervalMs: 250, gossipNodes: 5 },
  })
  t.is(ProbeInterval, "1s")
})

test("errors name the invalid key", (t) => {
  t.deepEqual(parseMemberlistSettings("{"), { ok: false, error: "the file is not valid JSON" })
  t.deepEqual(parseMemberlistSettings("[]"), { ok: false, error: "the file must contain a JSON object" })
  t.deepEqual(read({ ProbeTimeout: "soon" }), {
    ok: false,
    error: 'ProbeTimeout is "soon": the value must be a duration such as "500ms"',
  })
  t.deepEqual(read({ GossipNodes: 1.5 }), {
    ok: false,
    error: "GossipNodes is 1.5: the value must be a whole number, 0 or greater",
  })
  t.deepEqual(read({ DisableTcpPings: "no" }), {
    ok: false,
    error: 'DisableTcpPings is "no": the value must be true or false',
  })
  for (const key of Object.keys(whole)) {
    t.deepEqual(read({ [key]: undefined }), { ok: false, error: `${key} is missing` })
  }
})
