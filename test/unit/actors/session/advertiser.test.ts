import test, { type ExecutionContext } from "ava"
import { routerAdvertiserActor } from "../../../../actors/session/advertiser.ts"
import type { DesiredBgpPeer } from "../../../../actors/session/messages.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { createRealEnvironment } from "../../../../supervision/real-environment.ts"
import { startActorSystem } from "../../../../supervision/system.ts"
import type { SocketApi } from "../../../../supervision/environment.ts"
import { type LogLine, startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"

type SendResult = ReturnType<NonNullable<SocketApi["sendToAllNodes"]>>
const sendResult: SendResult = { ok: true, value: undefined }
const down: SendResult = { ok: false, error: { code: "ENETDOWN", message: "no link" } }

/** Runs one advertiser and records its delays. The clock jumps to each timer. After the given outcomes, sends succeed. */
async function advertise(t: ExecutionContext, outcomes: readonly SendResult[], rounds: number) {
  const waits: number[] = []
  const sent: Uint8Array[] = []
  const lines: LogLine[] = []
  let tries = 0
  let nowMs = 0
  const write =
    (level: LogLine["level"]) =>
    (message: string, fields: Readonly<Record<string, unknown>> = {}): void =>
      void lines.push({ level, message, fields })

  const environment = createRealEnvironment({
    clock: { monotonicMs: () => nowMs, wallMs: () => nowMs },
    timers: {
      after(delayMs, run) {
        waits.push(delayMs)
        if (waits.length >= rounds) return () => {}
        const handle = setImmediate(() => {
          nowMs += delayMs
          run()
        })
        return () => clearImmediate(handle)
      },
    },
    network: {
      sendToAllNodes(device, message) {
        t.is(device, "eth0")
        const outcome = outcomes[tries++] ?? sendResult
        if (outcome.ok) sent.push(message)
        return outcome
      },
    },
  })

  const log = { debug: write("debug"), info: write("info"), warn: write("warn"), error: write("error") }
  const system = startActorSystem({ name: "advertiser-test", environment, log })
  system.spawn({ id: "advertiser", actor: routerAdvertiserActor, config: { device: "eth0" } })
  await until(() => waits.length >= rounds, "all rounds")
  const seen = { waits: [...waits], sent: [...sent], lines: [...lines] }
  await system.stop()
  return seen
}

test("Router Advertisements are sent at once, three in six seconds, then every 7.5 to 10 seconds (RFC 4861 §6.2.4)", async (t) => {
  const { waits, sent } = await advertise(t, [], 40)
  t.is(sent.length, 40)
  t.deepEqual(waits.slice(0, 2), [3_000, 3_000])
  const later = waits.slice(2)
  t.true(later.every((wait) => wait >= 7_500 && wait <= 10_000))
  // Jitter keeps two neighbors that started together from staying in sync.
  t.true(new Set(later).size > 1)
  t.is(sent[0]?.[0], 134)
})

test("without a link it retries every second and logs once, then restarts the initial burst", async (t) => {
  const { waits, sent, lines } = await advertise(
    t,
    [sendResult, sendResult, sendResult, sendResult, down, down, down],
    11,
  )
  t.is(sent.length, 8)
  t.deepEqual(waits.slice(0, 2), [3_000, 3_000])
  t.deepEqual(waits.slice(4, 9), [1_000, 1_000, 1_000, 3_000, 3_000])
  t.true((waits[9] ?? 0) >= 7_500)
  t.deepEqual(
    lines.map(({ level, fields }) => [level, fields["device"], fields["error"]]),
    [
      ["info", "eth0", undefined],
      ["warn", "eth0", "no link (ENETDOWN)"],
      ["info", "eth0", undefined],
    ],
  )
})

test.serial("each link with an unnumbered peer has one sender, until its last such peer is removed", async (t) => {
  const devices: string[] = []
  const { timers } = createRealEnvironment()
  const speaker = startSpeaker({
    parts: {
      // No advertisement is repeated, however long the test takes.
      timers: { after: (delayMs, run) => (delayMs > 1_000 ? () => {} : timers.after(delayMs, run)) },
      network: {
        supportsTcpRouting: true,
        sendToAllNodes(device) {
          devices.push(device)
          return sendResult
        },
        connectTcp(to, on) {
          setImmediate(() => on.closed({ code: "ECONNREFUSED", message: "refused" }))
          return { local: undefined, remote: to, send: () => false, end: () => {}, destroy: () => {} }
        },
      },
    },
  })
  t.teardown(() => speaker.system.stop())

  const peer = (name: string, address: string, device?: string): DesiredBgpPeer => ({
    name,
    session: omitUndefined({
      myASN: 64512,
      peerASN: 64513,
      address,
      port: 179,
      holdSeconds: 90,
      interface: device,
    }),
    routes: [],
  })
  const [a, b, c] = [peer("a", "eth0", "eth0"), peer("b", "eth0", "eth0"), peer("c", "eth1", "eth1")]
  const numbered = [peer("d", "192.0.2.1"), peer("e", "fe80::1", "eth2")]
  const listed = (names: string): boolean =>
    speaker.reports
      .at(-1)
      ?.sessions.map(({ name }) => name)
      .join("") === names

  speaker.want(a, b, c, ...numbered)
  await until(() => listed("abcde"), "all peers")
  t.deepEqual(devices.sort(), ["eth0", "eth1"])

  // The sender on eth0 continues without a restart when one of its two peers is removed.
  speaker.want(b, ...numbered)
  await until(() => listed("bde"), "peers gone")
  t.deepEqual(devices, ["eth0", "eth1"])

  // The sender on eth1 was stopped, so a new one starts with its peer.
  speaker.want(b, c, ...numbered)
  await until(() => devices.length > 2, "back")
  t.deepEqual(devices, ["eth0", "eth1", "eth1"])
})
