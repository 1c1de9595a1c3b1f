import test from "ava"
import * as fc from "fast-check"
import { describeCapability } from "../../../../protocols/bgp/capability-text.ts"
import { takeFrames } from "../../../../protocols/bgp/framing.ts"
import { acceptOpen } from "../../../../protocols/bgp/negotiation.ts"
import { describeNotification } from "../../../../protocols/bgp/notification.ts"
import {
  decodeBgpMessage,
  encodeBgpMessage,
  bgpHeaderLength,
  maxBgpMessageLength,
  type ReceivedBgpMessage,
} from "../../../../protocols/bgp/packet.ts"
import { type BgpEvent, createBgpSession, type BgpSession, stepBgp } from "../../../../protocols/bgp/session.ts"
import { extractRoutes } from "../../../../protocols/bgp/update.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { seed } from "../../../support/seed.ts"
import { captured, hex, metallb, recorded, toHex } from "./goldens.ts"
import { Mutations } from "./mutations.ts"
import { isNightly } from "../../../support/requires.ts"

/** Any input must decode to a usable value, or to a described NOTIFICATION that can itself be encoded. */
function survives(bytes: Uint8Array, fourOctet: boolean): boolean {
  const decoded = decodeBgpMessage(bytes, { fourOctet })
  if (decoded.ok) return usable(decoded.value)
  const { code, subcode, data, reason } = decoded.error
  const answer = encodeBgpMessage({ kind: "notification", code, subcode, data }, { fourOctet })
  return reason.length > 0 && answer.length <= maxBgpMessageLength && decodeBgpMessage(answer, { fourOctet }).ok
}

const ours = { myASN: 64512, peerASN: "external", holdSeconds: 90, identifier: "192.0.2.1" as Ip } as const

/** Processing the message must not throw, and its user-visible text must be printable. */
function usable(message: ReceivedBgpMessage): boolean {
  switch (message.kind) {
    case "open": {
      const verdict = acceptOpen(message, ours)
      return message.capabilities.every((one) => printable(describeCapability(one))) && typeof verdict.ok === "boolean"
    }
    case "notification":
      return printable(describeNotification(message))
    case "update": {
      const { announced, withdrawn } = extractRoutes(message)
      return [...announced, ...withdrawn].every(({ text }) => text.includes("/"))
    }
    case "keepalive":
    case "route-refresh":
      return true
  }
}

const printable = (text: string): boolean => text !== "" && !/\p{Cc}/u.test(text)

const framed = (type: number, body: Uint8Array): Uint8Array => {
  const bytes = new Uint8Array(bgpHeaderLength + body.length).fill(0xff, 0, 16)
  bytes[16] = bytes.length >> 8
  bytes[17] = bytes.length & 0xff
  bytes[18] = type
  bytes.set(body, bgpHeaderLength)
  return bytes
}

test("decoding arbitrary bytes never throws", async (t) => {
  await fc.assert(fc.property(fc.uint8Array({ maxLength: 5000 }), fc.boolean(), survives))
  t.pass()
})

test("decoding an arbitrary body after a valid header never throws", async (t) => {
  await fc.assert(
    fc.property(
      fc.integer({ min: 0, max: 6 }),
      fc.uint8Array({ maxLength: maxBgpMessageLength - bgpHeaderLength }),
      fc.boolean(),
      (type, body, fourOctet) => survives(framed(type, body), fourOctet),
    ),
    { numRuns: isNightly ? 1_000 : 50 },
  )
  t.pass()
})

const goldens = [
  ...[...metallb, ...recorded].map((golden) => hex(golden.hex)),
  ...captured.map((golden) => hex("ff".repeat(16) + golden.hex)),
]

const opens = goldens.filter((message) => message[18] === 1)
const keepalives = [framed(4, new Uint8Array(0))]

/** For a long run: `TROUPE_FUZZ_RUNS=5000000 npm test -- test/unit/protocols/bgp/fuzz.test.ts`. */
const runs = Number(process.env["TROUPE_FUZZ_RUNS"] ?? (isNightly ? 200_000 : 20_000))

test(`${runs} mutated messages each decode or give a NOTIFICATION, and none throws`, (t) => {
  t.timeout(3_600_000)
  const mutations = new Mutations(seed, goldens)
  let good = 0
  for (let run = 0; run < runs; run++) {
    const bytes = mutations.next()
    const fourOctet = (run & 1) === 0
    try {
      if (!survives(bytes, fourOctet)) return t.fail(`seed ${seed}, run ${run}: ${toHex(bytes)}`)
    } catch (error) {
      return t.fail(`seed ${seed}, run ${run}: ${String(error)}: ${toHex(bytes)}`)
    }
    if (decodeBgpMessage(bytes, { fourOctet }).ok) good++
  }
  t.log(`seed ${seed}: ${good} of ${runs} decoded`)
  t.true(good > runs / 20 && good < runs, "some are good, some are not")
})

test(`${runs / 10} mutated messages as a chunked stream leave the session in a valid state with bounded buffers`, (t) => {
  t.timeout(3_600_000)
  const mutations = new Mutations(seed ^ 0x5bd1e995, goldens)
  let session: BgpSession = createBgpSession({
    myASN: 65000,
    peerASN: "external",
    holdSeconds: 90,
    retry: { firstMs: 1, maxMs: 1 },
  })
  let rest: Uint8Array = new Uint8Array(0)
  // Bytes after the end of a connection are discarded.
  const connection = { open: false }
  let maxBuffered = 0
  const states = new Set<string>()

  const feed = (event: BgpEvent): void => {
    const [next, effects] = stepBgp(session, event, mutations.below(2 ** 32))
    session = next
    states.add(next.state)
    if (effects.some(({ kind }) => kind === "close")) [rest, connection.open] = [new Uint8Array(0), false]
  }

  feed({ kind: "start" })
  for (let run = 0; run < runs / 10; run++) {
    if (session.state === "connect" || session.state === "active")
      feed({ kind: "tcp-opened", local: "192.0.2.1" as Ip })
    if (session.state === "idle") feed({ kind: "retry-timer" })

    // Often send a valid message, so that the later states are reached.
    const good = session.state === "open-sent" ? opens : session.state === "open-confirm" ? keepalives : goldens
    const chosen = mutations.below(100) < 50 ? good[mutations.below(good.length)] : undefined
    const message = chosen ?? mutations.next()

    connection.open = true
    for (let at = 0; connection.open && at < message.length;) {
      const size = 1 + mutations.below(message.length)
      const frames = takeFrames(rest, message.subarray(at, at + size))
      at += size
      rest = frames.rest
      for (const frame of frames.messages) {
        if (!connection.open) break
        const decoded = decodeBgpMessage(frame, { fourOctet: true })
        feed(decoded.ok ? eventOf(decoded.value) : { kind: "protocol-error", error: decoded.error })
      }
      if (connection.open && frames.error !== undefined) feed({ kind: "protocol-error", error: frames.error })
    }
    maxBuffered = Math.max(maxBuffered, rest.length)
  }

  t.true(maxBuffered < 65_535, `${maxBuffered} octets waited`)
  t.true(states.has("established") && states.has("idle"), [...states].join())
})

function eventOf(message: ReceivedBgpMessage): BgpEvent {
  switch (message.kind) {
    case "open":
      return { kind: "open", open: message }
    case "notification":
      return { kind: "notification", notification: message }
    case "route-refresh":
      return { kind: "route-refresh", refresh: message }
    case "update":
    case "keepalive":
      return { kind: message.kind }
  }
}
