import { addressed, agreed, arrives, established, lacksIn, type Outcome, works } from "./checks.ts"
import { lifecycleFeatures } from "./lifecycle.ts"
import type { Session, Testbed } from "./testbed.ts"
import { prefixesOf, routesOf, type VariantName } from "./variants.ts"

/** A row of the matrix. */
export interface Feature {
  readonly title: string
  /** The specification of the feature. */
  readonly source: string
  /** The session variant that exercises it. */
  readonly variant: VariantName
  /** Throws if the feature does not work. Returns the reason if the peer does not support it. */
  readonly check: (session: Session, testbed: Testbed) => Promise<Outcome>
}

const capability = { extendedMessage: 6, enhancedRefresh: 70, extendedNextHop: 5, gracefulRestart: 64 } as const

/** Features about the attributes of routes at the peer. */
const routes: readonly Feature[] = [
  {
    title: "IPv4 routes",
    source: "RFC 4271",
    variant: "plain",
    check: (session) => arrives(session, "ipv4", ({ nextHop }) => nextHop === session.neighbor.ourAddress),
  },
  {
    title: "IPv6 routes over IPv6",
    source: "RFC 4760, RFC 2545",
    variant: "six",
    check: (session) => arrives(session, "ipv6", ({ nextHop }) => nextHop.includes(session.neighbor.ourAddress)),
  },
  {
    title: "IPv4 and IPv6 routes over IPv4",
    source: "RFC 4760",
    variant: "dual",
    async check(session) {
      await arrives(session, "ipv4", ({ nextHop }) => nextHop === session.neighbor.ourAddress)
      return arrives(session, "ipv6", ({ nextHop }) => addressed(session, nextHop))
    },
  },
  {
    title: "IPv4 and IPv6 routes over IPv6",
    source: "RFC 4760",
    variant: "dualSix",
    async check(session) {
      await arrives(session, "ipv6", ({ nextHop }) => nextHop.includes(session.neighbor.ourAddress))
      return arrives(session, "ipv4", ({ nextHop }) => addressed(session, nextHop))
    },
  },
  {
    title: "IPv4 routes by an IPv6 next hop",
    source: "RFC 8950",
    variant: "nextHop6",
    async check(session) {
      await established(session)
      const lack = lacksIn(session, capability.extendedNextHop, "extended next hop")
      if (lack !== undefined) return lack
      return arrives(session, "ipv4", ({ nextHop }) => nextHop.includes(session.neighbor.ourAddress))
    },
  },
  {
    title: "unnumbered: the router found by its Router Advertisements",
    source: "RFC 4861, RFC 8950",
    variant: "unnumbered",
    async check(session) {
      await arrives(session, "ipv6", () => true)
      return arrives(session, "ipv4", ({ nextHop }) => nextHop.includes("fe80::"))
    },
  },
  {
    title: "communities",
    source: "RFC 1997",
    variant: "plain",
    check: (session) => arrives(session, "ipv4", ({ communities }) => communities.join() === "65000:1"),
  },
  {
    title: "large communities",
    source: "RFC 8092",
    variant: "plain",
    check: (session) => arrives(session, "ipv4", ({ large }) => large.join() === "65000:1:2"),
  },
  {
    title: "extended communities",
    source: "RFC 4360",
    variant: "plain",
    check: (session) => arrives(session, "ipv4", ({ extended }) => extended.join() === "rt:65000:7"),
  },
  {
    title: "LOCAL_PREF to internal peers only",
    source: "RFC 4271 §5.1.5",
    variant: "plain",
    check: (session) =>
      arrives(session, "ipv4", ({ localPref }) => (session.internal ? localPref === 250 : localPref !== 250)),
  },
  {
    title: "MED",
    source: "RFC 4271 §5.1.4",
    variant: "plain",
    check: (session) => arrives(session, "ipv4", ({ med }) => med === 17, "go"),
  },
  {
    title: "AS path prepended, to external peers only",
    source: "RFC 4271 §5.1.2",
    variant: "plain",
    check: (session) =>
      arrives(
        session,
        "ipv4",
        ({ asPath }) => asPath === (session.internal ? "" : Array(3).fill(session.neighbor.ourAsn).join(" ")),
        "go",
      ),
  },
  {
    title: "AS numbers of 4 octets",
    source: "RFC 6793",
    variant: "plain",
    async check(session) {
      await agreed(session, ({ fourOctetAs, peerASN }) => fourOctetAs && peerASN === 4_200_000_001)
      return arrives(session, "ipv4", ({ asPath }) => session.internal || asPath === "4200000000")
    },
  },
  {
    title: "a router that has only AS numbers of 2 octets",
    source: "RFC 6793",
    variant: "twoOctet",
    async check(session) {
      await agreed(session, ({ fourOctetAs }) => !fourOctetAs)
      return arrives(session, "ipv4", ({ asPath }) => asPath === "64512")
    },
  },
  {
    title: "another AS number for one peer (localASN)",
    source: "",
    variant: "localAs",
    check: (session) => arrives(session, "ipv4", ({ asPath }) => asPath === "64999"),
  },
  {
    title: "peer AS number internal or external (dynamicASN)",
    source: "",
    variant: "dynamicAs",
    check: (session) => arrives(session, "ipv4", () => true),
  },
  ...(["md5", "md5Six"] as const).map((variant): Feature => {
    const family = variant === "md5" ? "ipv4" : "ipv6"
    return {
      title: `TCP MD5 over ${family === "ipv4" ? "IPv4" : "IPv6"}`,
      source: "RFC 2385",
      variant,
      check: (session) => arrives(session, family, () => true),
    }
  }),
  ...(["ttl", "ttlSix"] as const).map((variant): Feature => {
    const family = variant === "ttl" ? "ipv4" : "ipv6"
    return {
      title: `TTL security over ${family === "ipv4" ? "IPv4" : "IPv6"}`,
      source: "RFC 5082",
      variant,
      check: (session) => arrives(session, family, () => true),
    }
  }),
  {
    title: "extended messages",
    source: "RFC 8654",
    variant: "long",
    async check(session) {
      await established(session)
      const lack = lacksIn(session, capability.extendedMessage, "extended messages")
      if (lack !== undefined) return lack
      const { index } = session.neighbor
      const prefixes = Array.from({ length: 2_000 }, (_, i) => `10.${64 + index}.${i >> 8}.${i & 255}/32`)
      const before = session.report()?.updatesSent ?? 0
      session.want({ localPref: 0, communities: [], prefixes })
      await session.until("all in one message", () => session.report()?.prefixesSent === prefixes.length)
      const messages = (session.report()?.updatesSent ?? 0) - before
      // One additional UPDATE withdraws the previous routes.
      if (messages > 2) throw new Error(`${messages} UPDATEs for 2,000 prefixes`)
      await session.until("the last one", () => session.route(prefixes.at(-1) ?? "") !== undefined)
      session.want(routesOf(session.neighbor).stay)
      await session.until("gone again", () => session.route(prefixes[0] ?? "") === undefined)
      return works
    },
  },
  {
    title: "route refresh",
    source: "RFC 2918",
    variant: "refresh",
    async check(session) {
      await arrives(session, "ipv4", () => true)
      const before = session.report()
      const refreshesBefore = before?.messages?.received.routeRefreshes ?? 0
      const { router, neighbor } = session
      if (router.requestRefresh === undefined)
        return { lacks: "peer has no command that sends a ROUTE-REFRESH: it keeps all routes as they came" }
      router.requestRefresh(neighbor)
      await session.until(
        "the ROUTE-REFRESH",
        () => (session.report()?.messages?.received.routeRefreshes ?? 0) > refreshesBefore,
      )
      await session.until("routes sent again", () => (session.report()?.updatesSent ?? 0) > (before?.updatesSent ?? 0))
      if (session.report()?.state !== "established") throw new Error("the session is gone")
      return arrives(session, "ipv4", () => true)
    },
  },
  {
    title: "enhanced route refresh, with BoRR and EoRR",
    source: "RFC 7313",
    variant: "refresh",
    async check(session) {
      await established(session)
      const lack = lacksIn(session, capability.enhancedRefresh, "enhanced route refresh")
      if (lack !== undefined) return lack
      const markerCount = (): number => session.report()?.messages?.sent.routeRefreshes ?? 0
      const before = markerCount()
      session.router.requestRefresh?.(session.neighbor)
      await session.until("BoRR and EoRR for both families", () => markerCount() >= before + 4)
      return arrives(session, "ipv6", () => true)
    },
  },
  {
    title: "withdrawal",
    source: "RFC 4271 §3.1",
    variant: "dual",
    async check(session) {
      const { stay, go } = prefixesOf(session.neighbor)
      await session.until("all", () => [...stay, ...go].every((one) => session.route(one) !== undefined))
      session.want(routesOf(session.neighbor).stay)
      await session.until("withdrawn", () => go.every((one) => session.route(one) === undefined))
      if (stay.some((one) => session.route(one) === undefined)) throw new Error("too much was withdrawn")
      return works
    },
  },
]

/** Features that end sessions come last. */
export const features: readonly Feature[] = [...routes, ...lifecycleFeatures]
