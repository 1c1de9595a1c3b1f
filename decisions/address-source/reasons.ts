import { formatDuration } from "../../common/duration.ts"
import { formatTimestamp } from "../../common/timestamp.ts"
import type { AdvertisedPrefix, ReportedProblem, SourceReport } from "../../config/address-source/exchange.ts"
import type { SourceCondition, SourceStatus } from "../../config/address-source/source.ts"
import { sourceLabel } from "../../config/pools.ts"
import { minSilenceMs } from "./trust.ts"

export interface LeaseProblem extends ReportedProblem {
  /** The pool that has the offered address. */
  readonly pool: string | undefined
  /** The subnet of the speaker's interface that has it. */
  readonly subnet: string | undefined
  /** The IPv4 ranges of `spec.within`. */
  readonly within: readonly string[]
  readonly hasLeases: boolean
  readonly isOnlyNode: boolean
  /** The trusted servers, and the silence after which others are heard. */
  readonly servers?: readonly string[]
  readonly silenceMs?: number | undefined
}

interface Advertisements {
  readonly advertised: readonly AdvertisedPrefix[]
  readonly within: readonly string[]
}

/** Why a source lacks an address, or why one is at risk. */
export type SourceReason =
  | { readonly kind: "invalid" | "pool-rejected" | "no-interface"; readonly error: string }
  | { readonly kind: "foreign-pool" | "newer-record" | "no-report" | "asking" | "unconfirmed" | "no-prefix" }
  | { readonly kind: "not-leased"; readonly problem: LeaseProblem }
  | { readonly kind: "not-renewed"; readonly address: string; readonly problem: LeaseProblem }
  | { readonly kind: "expired"; readonly address: string; readonly expires: string }
  | { readonly kind: "full"; readonly maximum: number }
  | { readonly kind: "prefix-taken"; readonly prefix: string; readonly router: string; readonly pool: string }
  | ({ readonly kind: "prefix-refused" } & Advertisements)
  | ({ readonly kind: "router-silent"; readonly router: string } & Advertisements)

type Finding = Omit<SourceCondition, "lastTransitionTime">

function describeProblem(problem: LeaseProblem, place: string): string {
  const { kind, server, address, pool, subnet, within, servers = [], silenceMs } = problem
  const offer = `The DHCP server ${server} offers ${address}`
  switch (kind) {
    case "nak":
      return `The DHCP server ${server} refuses the request.`
    case "unknown-server": {
      const seen = `Only the DHCP server ${server} answers ${place}.`
      if (servers.length === 0 || servers.includes(server ?? "")) return `${seen} Troupe is changing to it.`
      if (silenceMs === undefined) return `${seen} If it is yours, add it to spec.dhcp.servers.`
      return `${seen} Troupe changes to it when ${servers.join(" and ")} has been silent for ${formatDuration(silenceMs)}. To change now, add it to spec.dhcp.servers.`
    }
    case "outside":
      if (within.length > 0) return `${offer}, which is outside spec.within (${within.join(", ")}).`
      if (subnet === undefined) return `${offer}, which is in no subnet ${place}. To accept it, set spec.within.`
      if (!problem.hasLeases)
        return `${offer}, which is not in the network of a Node's address. To accept it, set spec.within to ${subnet}.`
      return `${offer}, which is outside the subnet of the leases. To move them, set spec.within to ${subnet}.`
    case "taken":
      return `${offer}, which ${pool === undefined ? "belongs to a node or a router, or is a cluster IP" : `is already in the pool ${pool}`}.`
    case "answered":
      return `${offer}, but another host answers for it.`
    default: {
      const limit = " A speaker cannot reach a server on its own node, and there is no other node to ask from."
      return `No DHCP server answers ${place}.${problem.isOnlyNode ? limit : ""}`
    }
  }
}

function describeAdvertised({ advertised, within }: Advertisements): readonly string[] {
  const refusals: Readonly<Record<string, string>> = {
    deprecated: "its preferred lifetime is over",
    "off-link": "not as on-link",
    "too-short": "it is shorter than spec.routerPrefix.prefixLength",
    outside: `it is outside spec.within (${within.join(", ")})`,
  }
  return advertised.map(({ prefix, router, refusal }) => {
    if (refusal === "withdrawn") return `The router ${router} no longer advertises ${prefix}.`
    const seen = `The router ${router} advertises ${prefix}`
    return refusal ? `${seen}, but ${refusals[refusal]}.` : `${seen}. To change to it now, set spec.within to it.`
  })
}

function describeReason(reason: SourceReason, place: string): Finding {
  const notReady = (word: string, message: string) => ({ type: "Ready", status: "False", reason: word, message })
  const notRenewed = (word: string, message: string) => ({ ...notReady(word, message), type: "Renewed" })
  const waiting = (message: string) => ({ ...notReady("Waiting", message), status: "Unknown" })

  switch (reason.kind) {
    case "invalid":
      return notReady("Invalid", reason.error)
    case "foreign-pool":
      return notReady(
        "PoolNotOwned",
        `An IPAddressPool of this name exists, and lacks the label ${sourceLabel}. It stays unchanged.`,
      )
    case "newer-record":
      return notReady("PoolNotOwned", "A newer version of Troupe has written the IPAddressPool. It stays unchanged.")
    case "pool-rejected":
      return notReady("PoolRejected", `The IPAddressPool cannot be written: ${reason.error}`)
    case "no-report":
      return waiting(
        "No speaker has reported yet. One with --address-sources must run on a node that spec.nodeSelectors selects.",
      )
    case "no-interface":
      return notReady("NoInterface", `The speaker cannot ask ${place}: ${reason.error}`)
    case "asking":
      return waiting(`The speaker asks for the first lease ${place}.`)
    case "not-leased":
      return notReady(
        reason.problem.kind === "silent" ? "NoOffer" : "OfferRefused",
        describeProblem(reason.problem, place),
      )
    case "no-prefix":
      return { ...waiting(`No router has advertised a usable prefix ${place}.`), reason: "NoPrefix" }
    case "full":
      return notReady("MaximumReached", `No lease is free, and spec.dhcp.maximum is ${reason.maximum}. Raise it.`)
    case "prefix-taken":
      return notReady(
        "PrefixRefused",
        `The router ${reason.router} advertises ${reason.prefix}, but the pool ${reason.pool} has addresses of this range.`,
      )
    case "prefix-refused":
      return notReady("PrefixRefused", describeAdvertised(reason).join(" "))
    case "router-silent": {
      const sentences = [`The router ${reason.router} does not answer ${place}.`, ...describeAdvertised(reason)]
      if (reason.advertised.some(({ refusal }) => refusal === undefined))
        sentences.push(`Otherwise, Troupe changes after ${formatDuration(minSilenceMs)}.`)
      return notReady("RouterSilent", sentences.join(" "))
    }
    case "unconfirmed":
      return { ...waiting("A lease has not been renewed yet."), type: "Renewed" }
    case "not-renewed":
      return notRenewed(
        "NotRenewed",
        `The lease of ${reason.address} is not renewed. ${describeProblem(reason.problem, place)}`,
      )
    case "expired":
      return notRenewed(
        "Expired",
        `The lease of ${reason.address} ended at ${reason.expires}, and no speaker has reported since.`,
      )
    default:
      return reason satisfies never
  }
}

/** Returns the conditions `Ready` and, for a source with leases, `Renewed`. Each shows its first reason, failures first. */
export function buildConditions(
  reasons: readonly SourceReason[],
  report: SourceReport | undefined,
  { leases = [], conditions = [] }: SourceStatus,
  nowMs: number,
): readonly SourceCondition[] {
  const place = `on ${report?.interface === undefined ? "" : `${report.interface} of `}${report?.node ?? "any node"}`
  const findings = reasons.map((reason) => describeReason(reason, place))
  const healthy = [
    { type: "Ready", status: "True", reason: "UpToDate", message: "The pool is up to date." },
    { type: "Renewed", status: "True", reason: "Renewed", message: "No lease is overdue." },
  ]
  return healthy.slice(0, leases.length > 0 ? 2 : 1).map((good) => {
    const own = findings.filter(({ type }) => type === good.type)
    const finding = own.find(({ status }) => status === "False") ?? own[0] ?? good
    const before = conditions.find(({ type, status }) => type === finding.type && status === finding.status)
    return { ...finding, lastTransitionTime: before?.lastTransitionTime ?? formatTimestamp(nowMs) }
  })
}
