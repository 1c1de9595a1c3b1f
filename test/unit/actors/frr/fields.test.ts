import { isDeepStrictEqual } from "node:util"
import test from "ava"
import { troupeAnnotations } from "../../../../config/annotations.ts"
import type { BGPAdvertisementSpec, BGPPeerSpec } from "../../../../config/objects.ts"
import { bgpAdvertisementSchema } from "../../../../config/resources/bgp-advertisement.ts"
import { bgpPeerSchema } from "../../../../config/resources/bgp-peer.ts"
import { SecretText } from "../../../../config/secret-text.ts"
import { toFrrConfigurationSpec } from "../../../../protocols/frr/object.ts"
import { renderFrrConf } from "../../../../protocols/frr/text.ts"
import { documented, write, writing } from "../../../support/interop/document.ts"
import { put, speaker } from "../../../support/speaker/harness.ts"
import { bgpNamed, peerNamed, poolNamed } from "../../../support/configuration.ts"
import { speakerWithFrr } from "./speaker.ts"

// Checks which fields of BGPPeer and BGPAdvertisement affect each backend.

const noLabel = [{ matchLabels: { unused: "label" } }]
const peer: BGPPeerSpec = { myASN: 64500, peerASN: 64501, peerAddress: "10.0.0.254" }
const password = new SecretText("hunter2")
const passwordSecrets = [{ name: "secret", type: "kubernetes.io/basic-auth", password }]

/** A non-default value for each field. */
const peerFields: { readonly [Field in keyof Required<BGPPeerSpec>]: Partial<BGPPeerSpec> } = {
  bfdProfile: { bfdProfile: "quick" },
  connectTime: { connectTime: "7s" },
  disableMP: { disableMP: true },
  dualStackAddressFamily: { dualStackAddressFamily: true },
  dynamicASN: { dynamicASN: "external", peerASN: 0 },
  ebgpMultiHop: { ebgpMultiHop: true, bfdProfile: "quick" },
  enableGracefulRestart: { enableGracefulRestart: true },
  holdTime: { holdTime: "30s" },
  interface: { interface: "eth1", peerAddress: "" },
  keepaliveTime: { keepaliveTime: "7s" },
  localASN: { localASN: 64999 },
  myASN: { myASN: 64555 },
  nodeSelectors: { nodeSelectors: noLabel },
  password: { password: "hunter2" },
  passwordSecret: { passwordSecret: { name: "secret" } },
  peerASN: { peerASN: 64666 },
  peerAddress: { peerAddress: "10.0.0.253" },
  peerPort: { peerPort: 1790 },
  routerID: { routerID: "192.0.2.9" },
  sourceAddress: { sourceAddress: "10.0.0.3" },
  vrf: { vrf: "red" },
}
const advertisementFields: { readonly [Field in keyof Required<BGPAdvertisementSpec>]: Partial<BGPAdvertisementSpec> } =
  {
    aggregationLength: { aggregationLength: 24 },
    aggregationLengthV6: { aggregationLengthV6: 64 },
    asPathPrepend: { asPathPrepend: 2 },
    communities: { communities: ["64500:1", "large:1:2:3"] },
    ipAddressPoolSelectors: { ipAddressPoolSelectors: noLabel },
    ipAddressPools: { ipAddressPools: ["another"] },
    localPref: { localPref: 200 },
    nodeSelectors: { nodeSelectors: noLabel },
    peers: { peers: ["another"] },
    serviceSelectors: { serviceSelectors: noLabel },
  }
const annotations: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "troupe.dev/med": { "troupe.dev/med": "7" },
  "troupe.dev/ttl-security-hops": { "troupe.dev/ttl-security-hops": "1" },
  "troupe.dev/passive": { "troupe.dev/passive": "true" },
  "troupe.dev/listen-port": { "troupe.dev/listen-port": "1790" },
  "troupe.dev/import-…": { "troupe.dev/import-prefixes": "0.0.0.0/0" },
}

interface Change {
  readonly peer?: Partial<BGPPeerSpec>
  readonly advertisement?: Partial<BGPAdvertisementSpec>
  readonly annotations?: Readonly<Record<string, string>>
}

/** Returns the backend's input for a peer and an advertisement with that change. */
type Observer = (change: Change) => Promise<unknown>

async function observe(it: Awaited<ReturnType<typeof speaker>>, read: () => unknown): Promise<Observer> {
  const pools = [poolNamed("first", { addresses: ["192.0.2.0/24", "fd00:2::/64"] })]
  const bfdProfiles = [{ name: "quick", labels: {}, spec: { receiveInterval: 100 } }]
  await it.change((cluster) => put(cluster, "web", "192.0.2.1"))
  await it.change((cluster) => put(cluster, "web6", "fd00:2::1"))
  return async ({ peer: ofPeer, advertisement, annotations }) => {
    const peers = [{ ...peerNamed("router", { ...peer, ...ofPeer }), ...(annotations && { annotations }) }]
    const bgpAdvertisements = [{ ...bgpNamed("bgp", advertisement ?? {}), ...(annotations && { annotations }) }]
    await it.change((cluster) =>
      cluster.configure({ pools, peers, bgpAdvertisements, l2Advertisements: [], bfdProfiles, passwordSecrets }),
    )
    const { errors } = (await it.status()).configuration
    if (errors.join().includes("is only supported by")) return "rejected"
    if (errors.length > 0) throw new Error(errors.join("\n"))
    return read()
  }
}

test("docs/reference/frr.md lists the fields that a backend does not support", async (t) => {
  const native = await speaker({ gossip: "off" })
  const frrSpeaker = await speakerWithFrr({ mode: "frr", secrets: "speaker" })
  const frrK8s = await speakerWithFrr({ mode: "frr-k8s", secrets: "speaker-and-frr-k8s" })
  t.teardown(() => Promise.all([native, frrSpeaker, frrK8s].map(({ system }) => system.stop())))
  const nothing = { routers: [], bfdProfiles: [] }
  const options = { hostname: "node", logLevel: "error" }
  const observers: readonly Observer[] = [
    await observe(native, () => [native.peers(), native.watched()]),
    await observe(frrSpeaker, () => renderFrrConf(frrSpeaker.frrHost.desired.at(-1) ?? nothing, options)),
    await observe(frrK8s, () => toFrrConfigurationSpec(frrK8s.frrHost.desired.at(-1) ?? nothing, "node")),
  ]

  const cellOf = async (observer: Observer, without: Change, change: Change): Promise<string> => {
    const [before, after] = [await observer(without), await observer(change)]
    if (after === "rejected") return after
    if (isDeepStrictEqual(before, after)) return "–"
    // A security setting must never be dropped silently.
    return change.annotations && !JSON.stringify(after).includes("10.0.0.254") ? "no session" : "yes"
  }
  const rows: string[] = []
  const row = async (kind: string, field: string, change: Change, without: Change = {}) => {
    const cells: string[] = []
    for (const observer of observers) cells.push(await cellOf(observer, without, change))
    if (cells.some((cell) => cell !== "yes")) rows.push(`| ${[kind, `\`${field}\``, ...cells].join(" | ")} |`)
  }
  for (const [field, change] of Object.entries(peerFields)) {
    // This field has an effect only together with another.
    const frrSpeaker = field === "ebgpMultiHop" ? { peer: peerFields.bfdProfile } : {}
    await row("BGPPeer", field, { peer: change }, frrSpeaker)
  }
  const both = { peer: { dualStackAddressFamily: true } }
  for (const [field, advertisement] of Object.entries(advertisementFields))
    await row("BGPAdvertisement", field, { ...both, advertisement }, both)
  for (const [field, set] of Object.entries(annotations)) await row("annotation", field, { annotations: set })

  const table = [
    "| resource | field | Troupe | FRR beside the speaker | frr-k8s |",
    "|---|---|---|---|---|",
    ...rows,
  ].join("\n")
  t.log(table)
  if (writing) write(table, "fields")
  t.is(documented("fields"), table, "TROUPE_WRITE_DOCS=1 npm test -- test/unit/actors/frr/fields.test.ts writes it")
})

test("every field is covered", (t) => {
  t.deepEqual(Object.keys(peerFields), Object.keys(bgpPeerSchema.properties ?? {}))
  t.deepEqual(Object.keys(advertisementFields).sort(), Object.keys(bgpAdvertisementSchema.properties ?? {}).sort())
  const shown = Object.keys(annotations).map((name) => name.replace("…", ""))
  // ../../config/peer-sources.test.ts covers the annotations that replace a field.
  const own = Object.keys({ ...troupeAnnotations.BGPPeer, ...troupeAnnotations.BGPAdvertisement }).filter(
    (name) => !name.endsWith("-from"),
  )
  t.deepEqual(
    own.filter((name) => !shown.some((one) => name.startsWith(one))),
    [],
  )
})
