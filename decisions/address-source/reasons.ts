import { formatTimestamp } from "../../common/timestamp.ts"
import type { ReportedProblem, SourceReport } from "../../config/address-source/exchange.ts"
import type { SourceCondition, SourceStatus } from "../../config/address-source/source.ts"
import { sourceLabel } from "../../config/pools.ts"

/** Why a source lacks an address, or why one is at risk. */
export type SourceReason =
  | { readonly kind: "invalid" | "pool-rejected" | "no-interface"; readonly error: string }
  | { readonly kind: "foreign-pool" | "no-report" | "asking" | "unconfirmed" | "no-prefix" }
  | { readonly kind: "not-leased"; readonly problem: ReportedProblem }
  | { readonly kind: "not-renewed"; readonly address: string; readonly problem: ReportedProblem }
  | { readonly kind: "expired"; readonly address: string; readonly expires: string }
  | {
      readonly kind: "prefix-refused"
      readonly prefix: string
      readonly router: string
      readonly cause: "outside" | "taken"
    }

type Finding = Omit<SourceCondition, "lastTransitionTime">

function describeProblem({ kind, server, address }: ReportedProblem, place: string): string {
  const offer = `The DHCP server ${server} offers ${address}`
  const texts: Readonly<Record<string, string>> = {
    nak: `The DHCP server ${server} refuses the request.`,
    "unknown-server": `Only the DHCP server ${server} answers ${place}, and it is not trusted. If it is yours, add it to spec.dhcp.servers.`,
    outside: `${offer}, which is outside spec.within (default: the interface's subnet, if the leases are in it).`,
    taken: `${offer}, which belongs to a node, a router or a pool.`,
    answered: `${offer}, but another host answers for it.`,
  }
  return texts[kind] ?? `No DHCP server answers ${place}.`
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
    case "prefix-refused": {
      const cause = reason.cause === "taken" ? "another pool has addresses of this range" : "it is outside spec.within"
      return notReady("PrefixRefused", `The router ${reason.router} advertises ${reason.prefix}, but ${cause}.`)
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
