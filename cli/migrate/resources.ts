import { formatDuration, parseDurationMs } from "../../common/duration.ts"
import { quoteGoString } from "../../config/go-text.ts"
import type { JsonObject } from "../../kubernetes/client/json.ts"
import type { NameSanitizer } from "./names.ts"
import { ConversionError, type LegacyConfigSection } from "./read.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"

/**
 * Converts the old configuration to resources, in the order of MetalLB's converter.
 * @throws {ConversionError} for an invalid value.
 */
export function convertToResources(
  config: LegacyConfigSection,
  namespace: string,
  names: NameSanitizer,
): readonly JsonObject[] {
  const make = (kind: string, name: string, spec: JsonObject, version = "v1beta1"): JsonObject => ({
    apiVersion: `metallb.io/${version}`,
    kind,
    metadata: { name, namespace },
    spec: omitUndefined<JsonObject>(spec),
    status: kind === "IPAddressPool" ? { assignedIPv4: 0, assignedIPv6: 0, availableIPv4: 0, availableIPv6: 0 } : {},
  })
  const readNamed = (key: string, kind: "IpAddressPool" | "BFDProfile") =>
    config.sections(key).map((section) => [names.sanitize(kind, section.text("name")), section] as const)
  const pools = readNamed("address-pools", "IpAddressPool")
  const profiles = readNamed("bfd-profiles", "BFDProfile")
  const bgp = pools.flatMap(([name, pool]) => {
    const advertisements = pool.sections("bgp-advertisements").map((one) => bgpSpec(one, name))
    const none = advertisements.length === 0 && pool.text("protocol") === "bgp"
    return none ? [{ ipAddressPools: [name] }] : advertisements
  })
  const layer2 = pools.filter(([, pool]) => pool.text("protocol") === "layer2")
  const communities = Object.entries(config.labels("bgp-communities")).sort(([a], [b]) => (a < b ? -1 : 1))
  return [
    ...config.sections("peers").map((peer, i) => make("BGPPeer", `peer${i + 1}`, peerSpec(peer, names), "v1beta2")),
    ...pools.map(([name, pool]) => make("IPAddressPool", name, poolSpec(pool))),
    ...bgp.map((spec, i) => make("BGPAdvertisement", `bgpadvertisement${i + 1}`, spec)),
    ...layer2.map(([name], i) => make("L2Advertisement", `l2advertisement${i + 1}`, { ipAddressPools: [name] })),
    ...profiles.map(([name, profile]) => make("BFDProfile", name, profileSpec(profile))),
    ...(communities.length === 0
      ? []
      : [make("Community", "communities", { communities: communities.map(([name, value]) => ({ name, value })) })]),
  ]
}

const unlessEmpty = <T>(list: readonly T[]): readonly T[] | undefined => (list.length === 0 ? undefined : list)

function peerSpec(peer: LegacyConfigSection, names: NameSanitizer): JsonObject {
  const profile = peer.text("bfd-profile")
  return {
    myASN: peer.number("my-asn") ?? 0,
    peerASN: peer.number("peer-asn") || undefined,
    peerAddress: peer.text("peer-address") || undefined,
    sourceAddress: peer.text("source-address") || undefined,
    peerPort: peer.number("peer-port") || undefined,
    holdTime: holdTime(peer.text("hold-time")),
    keepaliveTime: keepaliveTime(peer.text("keepalive-time")),
    routerID: peer.text("router-id") || undefined,
    nodeSelectors: unlessEmpty(peer.sections("node-selectors").map(selector)),
    password: peer.text("password") || undefined,
    passwordSecret: {},
    bfdProfile: profile === "" ? undefined : names.sanitize("BFDProfile", profile),
    ebgpMultiHop: peer.flag("ebgp-multihop") || undefined,
  }
}

/** Converts the hold time, which must be 0 or at least 3 s (RFC 4271 §4.2). */
function holdTime(text: string): string {
  if (text === "") return "1m30s"
  const seconds = wholeSeconds("hold", text)
  if (seconds !== 0 && seconds < 3)
    throw new ConversionError(`invalid hold time ${quoteGoString(text)}: must be 0 or >=3s`)
  return formatDuration(seconds * 1000)
}

const keepaliveTime = (text: string): string | undefined =>
  text === "" ? undefined : formatDuration(wholeSeconds("keepalive", text) * 1000)

function wholeSeconds(subject: string, text: string): number {
  const ms = parseDurationMs(text)
  if (ms === undefined) {
    const inner = `time: invalid duration ${quoteGoString(text)}`
    throw new ConversionError(`invalid ${subject} time ${quoteGoString(text)}: ${inner}`)
  }
  return Math.trunc(ms / 1000)
}

function selector(section: LegacyConfigSection): JsonObject {
  const labels = section.labels("match-labels")
  const expressions = section.sections("match-expressions").map((expression) =>
    omitUndefined<JsonObject>({
      key: expression.text("key"),
      operator: expression.text("operator"),
      values: unlessEmpty(expression.texts("values")),
    }),
  )
  return omitUndefined({
    matchLabels: Object.keys(labels).length === 0 ? undefined : labels,
    matchExpressions: unlessEmpty(expressions),
  })
}

const poolSpec = (pool: LegacyConfigSection): JsonObject => ({
  addresses: pool.texts("addresses"),
  autoAssign: pool.flag("auto-assign"),
  avoidBuggyIPs: pool.flag("avoid-buggy-ips") || undefined,
})

const bgpSpec = (advertisement: LegacyConfigSection, pool: string): JsonObject => ({
  aggregationLength: advertisement.number("aggregation-length"),
  aggregationLengthV6: advertisement.number("aggregation-length-v6"),
  localPref: advertisement.number("localpref") || undefined,
  communities: unlessEmpty(advertisement.texts("communities")),
  ipAddressPools: [pool],
})

const profileSpec = (profile: LegacyConfigSection): JsonObject => ({
  receiveInterval: profile.number("receive-interval"),
  transmitInterval: profile.number("transmit-interval"),
  detectMultiplier: profile.number("detect-multiplier"),
  echoInterval: profile.number("echo-interval"),
  echoMode: profile.flag("echo-mode") ?? false,
  passiveMode: profile.flag("passive-mode") ?? false,
  minimumTtl: profile.number("minimum-ttl"),
})
