import { spawnSync } from "node:child_process"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import ava from "ava"
import * as fc from "fast-check"
import { buildFrrConfiguration } from "../../../../actors/frr/neighbors.ts"
import type { DesiredBgpPeer } from "../../../../actors/session/messages.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { renderFrrConf } from "../../../../protocols/frr/text.ts"
import { exampleRouter } from "../../../support/frr/examples.ts"
import { requires } from "../../../support/requires.ts"

const options = { hostname: "node-a", logLevel: "informational" }

const pieces = [
  "a",
  "Z9",
  " ",
  "\n",
  "\r\n",
  "\t",
  "!",
  "#",
  "|",
  '"',
  "'",
  "\\",
  "\0",
  "\u2028",
  "é",
  "\n  no router bgp",
  "exit",
]
const awkward = fc.array(fc.constantFrom(...pieces), { minLength: 1, maxLength: 4 }).map((parts) => parts.join(""))
const text = fc.oneof(fc.constantFrom("a", "x-1", "!a#|b"), awkward)
const maybe = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined, freq: 2 })

/** A peer with arbitrary text in each text field of its BGPPeer, arbitrary other settings, and a unique `id`. */
const anyPeer = fc
  .record({
    id: fc.nat({ max: 60_000 }),
    device: maybe(text),
    ipv6: fc.boolean(),
    vrf: maybe(text),
    password: maybe(text),
    bfdProfile: maybe(text),
    port: fc.integer({ min: 1, max: 16_384 }),
    peerASN: fc.constantFrom<DesiredBgpPeer["session"]["peerASN"]>(64600, 4_200_000_000, "internal", "external"),
    myASN: fc.constantFrom(64512, 64999),
    connectSeconds: maybe(fc.integer({ min: 1, max: 65_535 })),
    gracefulRestart: maybe(fc.constant({ seconds: 120 })),
    families: maybe(fc.constant(["ipv4", "ipv6"] as const)),
    holdMs: fc.constantFrom(0, 3_000, 90_000, 65_535_000),
    localPref: fc.constantFrom(0, 100, 4_294_967_295),
    med: maybe(fc.constantFrom(0, 4_294_967_295)),
    prepend: maybe(fc.constantFrom(1, 10)),
    ttlSecurityHops: maybe(fc.constantFrom(1, 254)),
  })
  .map(({ id, device, ipv6, bfdProfile, holdMs, localPref, med, prepend, ...settings }): DesiredBgpPeer => {
    const octets = `${id >> 8}.${id & 255}`
    const address = device === undefined ? (ipv6 ? `fd00::${id.toString(16)}` : `10.0.${octets}`) : `${device}${id}`
    const prefixes = [`198.51.${octets}/32`, `fd01::${id.toString(16)}/128`]
    return {
      ...exampleRouter,
      name: `peer-${id}`,
      session: omitUndefined({ ...exampleRouter.session, ...settings, address, interface: device && address }),
      routes: [omitUndefined({ localPref, communities: ["64512:10", "1:2:3"], med, prepend, prefixes })],
      frr: omitUndefined({
        myASN: 64512,
        timers: { holdMs, keepaliveMs: holdMs / 3 },
        bfdProfile,
        bfdProfiles: [
          { name: "quick", receiveInterval: 10, transmitInterval: 60_000, detectMultiplier: 255, echoMode: true },
          { name: "slow", echoInterval: 10, passiveMode: true, minimumTtl: 1 },
        ],
      }),
    }
  })

/** Returns the same peer with harmless texts. */
function harmless({ session, frr, ...peer }: DesiredBgpPeer): DesiredBgpPeer {
  const { vrf, password, interface: device } = session
  const at = device === undefined ? {} : { interface: "x", address: "x" }
  return omitUndefined({
    ...peer,
    session: omitUndefined({ ...session, ...at, vrf: vrf && "x", password: password && "x" }),
    frr: frr && omitUndefined({ ...frr, bfdProfile: frr.bfdProfile && "x" }),
  })
}

const tokensPerLine = (peer: DesiredBgpPeer): readonly number[] =>
  renderFrrConf(buildFrrConfiguration([peer]).configuration, options)
    .split(/[\n\r\u2028]/)
    .map((line) => line.split(/\s/).length)

ava("no BGPPeer field can inject a line or a token into frr.conf", async (t) => {
  let version = 0
  await fc.assert(
    fc.property(anyPeer, (peer) => {
      const { configuration, skippedPeers } = buildFrrConfiguration([peer])
      t.is(configuration.routers.length, skippedPeers.size === 0 ? 1 : 0)
      if (skippedPeers.size > 0) return
      version++
      t.deepEqual(tokensPerLine(peer), tokensPerLine(harmless(peer)))
    }),
    { numRuns: 1_000 },
  )
  t.true(version > 100, `${version} configurations were rendered`)
})

requires("vtysh")("FRR accepts every generated file", async (t) => {
  const directory = mkdtempSync(path.join(tmpdir(), "troupe-test-"))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const file = path.join(directory, "frr.conf")
  const logLevels = ["debugging", "informational", "warnings", "error", "emergencies"]
  const remaining = await fc.sample(anyPeer, { numRuns: 300 * logLevels.length })
  for (const logLevel of logLevels) {
    const peers = remaining.splice(0, 300)
    const { configuration, skippedPeers } = buildFrrConfiguration(peers)
    t.true(skippedPeers.size < 280, `${skippedPeers.size} of 300 were left out`)
    writeFileSync(file, renderFrrConf(configuration, { ...options, logLevel }))
    const { status, stdout, stderr } = spawnSync("vtysh", ["-C", "-f", file], { encoding: "utf8" })
    t.is(status, 0, `${stdout}${stderr}`)
  }
})
