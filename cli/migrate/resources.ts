import { formatDuration, parseDurationMs } from "../../common/duration.ts"
import { quoteGoString } from "../../config/go-text.ts"
import type { JsonObject } from "../../common/json.ts"
import type { NameSanitizer } from "./names.ts"
import { ConversionError, type LegacyConfigSection } from "./read.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"

/**
 * Converts a legacy MetalLB configuration (before 0.13) to custom resources, in the same order as MetalLB's converter.
 * @throws {ConversionError} for an invalid value.
 */
export function convertToResources(
  config: LegacyConfigSection,
  namespace: string,
  names: NameSanitizer,
): readonly JsonObject[] {
  const createResource = (kind: string, name: string, spec: JsonObject, version = "v1beta1"): JsonObject => ({
    apiVersion: `metallb.io/${version}`,
    kind,
    metadata: { name, namespace },
    spec: omitUndefined<JsonObject>(spec),
    status: kind === "IPAddressPool" ? { assignedIPv4: 0, assignedIPv6: 0, availableIPv4: 0, availableIPv6: 0 } : {},
  })
  const readNamed = (key: string, kind: "IpAddressPool" | "BFDProfile") =>
    config.readSections(key).map((section) => [names.sanitize(kind, section.readText("name")), section] as const)
  const pools = readNamed("address-pools", "IpAddressPool")
  const profiles = readNamed("bfd-profiles", "BFDProfile")
  const bgp = pools.flatMap(([name, pool]) => {
    const advertisements = pool
      .readSections("bgp-advertisements")
      .map((section) => convertBgpAdvertisement(section, name))
    const needsDefault = advertisements.length === 0 && pool.readText("protocol") === "bgp"
    return needsDefault ? [{ ipAddressPools: [name] }] : advertisements
  })
  const layer2 = pools.filter(([, pool]) => pool.readText("protocol") === "layer2")
  const communities = Object.entries(config.readStringMap("bgp-communities")).sort(([a], [b]) => (a < b ? -1 : 1))
  return [
    ...config
      .readSections("peers")
      .map((peer, i) => createResource("BGPPeer", `peer${i + 1}`, convertPeer(peer, names), "v1beta2")),
    ...pools.map(([name, pool]) => createResource("IPAddressPool", name, convertPool(pool))),
    ...bgp.map((spec, i) => createResource("BGPAdvertisement", `bgpadvertisement${i + 1}`, spec)),
    ...layer2.map(([name], i) =>
      createResource("L2Advertisement", `l2advertisement${i + 1}`, { ipAddressPools: [name] }),
    ),
    ...profiles.map(([name, profile]) => createResource("BFDProfile", name, convertBfdProfile(profile))),
    ...(communities.length === 0
      ? []
      : [
          createResource("Community", "communities", {
            communities: communities.map(([name, value]) => ({ name, value })),
          }),
        ]),
  ]
}

const omitIfEmpty = <T>(list: readonly T[]): readonly T[] | undefined => (list.length === 0 ? undefined : list)

function convertPeer(peer: LegacyConfigSection, names: NameSanitizer): JsonObject {
  const profile = peer.readText("bfd-profile")
  return {
    myASN: peer.readNumber("my-asn") ?? 0,
    peerASN: peer.readNumber("peer-asn") || undefined,
    peerAddress: peer.readText("peer-address") || undefined,
    sourceAddress: peer.readText("source-address") || undefined,
    peerPort: peer.readNumber("peer-port") || undefined,
    holdTime: convertHoldTime(peer.readText("hold-time")),
    keepaliveTime: convertKeepaliveTime(peer.readText("keepalive-time")),
    routerID: peer.readText("router-id") || undefined,
    nodeSelectors: omitIfEmpty(peer.readSections("node-selectors").map(convertSelector)),
    password: peer.readText("password") || undefined,
    passwordSecret: {},
    bfdProfile: profile === "" ? undefined : names.sanitize("BFDProfile", profile),
    ebgpMultiHop: peer.readBoolean("ebgp-multihop") || undefined,
  }
}

/** Converts the hold time, which must be 0 or at least 3 s (RFC 4271 §4.2). */
function convertHoldTime(text: string): string {
  if (text === "") return "1m30s"
  const seconds = parseWholeSeconds("hold", text)
  if (seconds !== 0 && seconds < 3)
    throw new ConversionError(`invalid hold time ${quoteGoString(text)}: must be 0 or >=3s`)
  return formatDuration(seconds * 1000)
}

const convertKeepaliveTime = (text: string): string | undefined =>
  text === "" ? undefined : formatDuration(parseWholeSeconds("keepalive", text) * 1000)

function parseWholeSeconds(subject: string, text: string): number {
  const ms = parseDurationMs(text)
  if (ms === undefined) {
    const inner = `time: invalid duration ${quoteGoString(text)}`
    throw new ConversionError(`invalid ${subject} time ${quoteGoString(text)}: ${inner}`)
  }
  return Math.trunc(ms / 1000)
}

function convertSelector(section: LegacyConfigSection): JsonObject {
  const labels = section.readStringMap("match-labels")
  const expressions = section.readSections("match-expressions").map((expression) =>
    omitUndefined<JsonObject>({
      key: expression.readText("key"),
      operator: expression.readText("operator"),
      values: omitIfEmpty(expression.readTexts("values")),
    }),
  )
  return omitUndefined({
    matchLabels: Object.keys(labels).length === 0 ? undefined : labels,
    matchExpressions: omitIfEmpty(expressions),
  })
}

const convertPool = (pool: LegacyConfigSection): JsonObject => ({
  addresses: pool.readTexts("addresses"),
  autoAssign: pool.readBoolean("auto-assign"),
  avoidBuggyIPs: pool.readBoolean("avoid-buggy-ips") || undefined,
})

const convertBgpAdvertisement = (advertisement: LegacyConfigSection, pool: string): JsonObject => ({
  aggregationLength: advertisement.readNumber("aggregation-length"),
  aggregationLengthV6: advertisement.readNumber("aggregation-length-v6"),
  localPref: advertisement.readNumber("localpref") || undefined,
  communities: omitIfEmpty(advertisement.readTexts("communities")),
  ipAddressPools: [pool],
})

const convertBfdProfile = (profile: LegacyConfigSection): JsonObject => ({
  receiveInterval: profile.readNumber("receive-interval"),
  transmitInterval: profile.readNumber("transmit-interval"),
  detectMultiplier: profile.readNumber("detect-multiplier"),
  echoInterval: profile.readNumber("echo-interval"),
  echoMode: profile.readBoolean("echo-mode") ?? false,
  passiveMode: profile.readBoolean("passive-mode") ?? false,
  minimumTtl: profile.readNumber("minimum-ttl"),
})
