import type { DesiredBgpPeer, RouteGroup, BgpPeerSettings } from "../../../actors/session/messages.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { linkLocals, type Site } from "./network.ts"
import type { Neighbor, Router, Variant } from "./router.ts"

const both = ["ipv4", "ipv6"] as const
const plain: Variant = { families: ["ipv4"], over: "ipv4" }
const password = "battery-staple"

/** The session variants of the matrix. Each is set up over eBGP and iBGP with every router that supports it. */
export const variants = {
  plain,
  six: { families: ["ipv6"], over: "ipv6" },
  dual: { families: both, over: "ipv4" },
  dualSix: { families: both, over: "ipv6" },
  nextHop6: { families: both, over: "ipv6", link: "ipv6" },
  unnumbered: { families: both, over: "ipv6", link: "unnumbered" },
  long: plain,
  twoOctet: { ...plain, fourOctetAs: false, ourAsn: 64512, theirAsn: 64513, only: "external" },
  localAs: { ...plain, ourAsn: 64999, only: "external" },
  dynamicAs: { ...plain, anyAsn: true },
  md5: { ...plain, password },
  md5Six: { families: ["ipv6"], over: "ipv6", password },
  ttl: { ...plain, ttlSecurity: true },
  ttlSix: { families: ["ipv6"], over: "ipv6", ttlSecurity: true },
  refresh: { families: both, over: "ipv4" },
  hold: { ...plain, holdSeconds: 3 },
  bfd: { ...plain, bfd: true },
  first: plain,
  second: plain,
  dials: { ...plain, dials: true },
  passive: { ...plain, dials: true, listens: "only" },
  passiveMd5: { ...plain, dials: true, listens: "only", password },
  collision: { ...plain, dials: true, listens: "too" },
  words: plain,
  dead: { ...plain, gracefulRestart: true, holdSeconds: 3 },
  restart: { families: both, over: "ipv4", gracefulRestart: true },
} as const satisfies Readonly<Record<string, Variant>>

export type VariantName = keyof typeof variants

export const names = Object.keys(variants) as readonly VariantName[]

/** The speaker's ports, below the ephemeral range. Peers with the same address need different ports. */
let nextPort = 10_000 + ((process.pid * 32) % 20_000)

/** Both sides have 4-octet AS numbers. */
const ourAsn = 4_200_000_000
const routerAsn = 4_200_000_001

/** Returns undefined if the variant does not apply to this router. */
export function neighborOf(
  router: Router,
  variant: VariantName,
  internal: boolean,
  index: number,
): Neighbor | undefined {
  const wanted: Variant = variants[variant]
  if ((internal && wanted.only === "external") || router.lacks(wanted) !== undefined) return undefined
  const theirAsn = wanted.theirAsn ?? routerAsn
  return {
    ...wanted,
    ...addresses(router.site, wanted, internal),
    name: `${variant}_${internal ? "internal" : "external"}`,
    variant,
    internal,
    ourAsn: internal ? theirAsn : (wanted.ourAsn ?? ourAsn),
    theirAsn,
    ourPort: wanted.listens === undefined ? 179 : nextPort++,
    index,
  }
}

function addresses(site: Site, { link, over }: Variant, internal: boolean) {
  if (link === "unnumbered") {
    const link = internal ? "internal" : "external"
    return { ourAddress: linkLocals[link][1], theirAddress: site.devices[link].ours }
  }
  const theirs = link === "ipv6" ? site.theirs6Only : over === "ipv4" ? site.theirs : site.theirs6
  return { ourAddress: site.address(link === "ipv6" ? "ipv6" : "both", over), theirAddress: theirs }
}

/** Returns the speaker's settings for the session. */
function sessionOf({ site }: Router, one: Neighbor): BgpPeerSettings {
  const { devices } = site
  const unnumbered = one.link === "unnumbered"
  return omitUndefined({
    myASN: one.ourAsn,
    peerASN: one.anyAsn ? (one.internal ? "internal" : "external") : one.theirAsn,
    address: one.theirAddress,
    port: 179,
    holdSeconds: 90,
    hasDefaultTimers: one.variant === "dead" || undefined,
    families: one.families,
    routerId: `10.255.0.${one.index + 1}`,
    sourceAddress: unnumbered ? undefined : one.ourAddress,
    interface: unnumbered ? one.theirAddress : one.link === "ipv6" ? devices.ipv6.ours : undefined,
    password: one.password,
    listenPort: one.listens && one.ourPort,
    passive: one.listens === "only" || undefined,
    ttlSecurityHops: one.ttlSecurity ? 1 : undefined,
    gracefulRestart: one.gracefulRestart ? { seconds: 120 } : undefined,
  })
}

/** Returns prefixes that are unique to the neighbor: two permanent ones, and two that tests may withdraw. */
export const prefixesOf = ({ index }: Neighbor) => {
  const hex = index.toString(16)
  return {
    stay: [`10.200.${index}.7/32`, `2001:db8:${hex}:7::1/128`],
    go: [`10.200.${index}.128/25`, `2001:db8:${hex}:8000::/49`],
  } as const
}

export function routesOf(one: Neighbor): {
  readonly stay: RouteGroup
  readonly go: RouteGroup
} {
  const { stay, go } = prefixesOf(one)
  return {
    stay: { localPref: 250, communities: ["65000:1", "65000:1:2", "rt:65000:7"], prefixes: stay },
    go: { localPref: 100, communities: [], med: 17, prepend: 2, prefixes: go },
  }
}

export const keyOf = ({ name }: Router, { name: neighbor }: Neighbor): string => `${name}_${neighbor}`

export const desiredPeer = (router: Router, one: Neighbor, routes: readonly RouteGroup[]): DesiredBgpPeer => ({
  name: keyOf(router, one),
  session: sessionOf(router, one),
  routes,
  ...(one.variant === "dead" && { prefersShortHold: true }),
})
