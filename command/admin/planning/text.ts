import { quoteName } from "../../../common/plain-text.ts"
import { splitAddresses } from "../../../config/additional-ips.ts"
import { pluralize } from "../../../diagnosis/text.ts"
import { conclude } from "../manifests/input.ts"
import type { PlannedRoute } from "./announcement-change.ts"
import type { PlanError } from "./apply-all.ts"
import type { Plan, ServiceChange } from "./plan.ts"

/** One statement about a Service. A row without a title gives a reason for the one before it. */
export interface PlanRow {
  readonly title: string
  readonly text: string
}

/** A plan in the words that the command and the dashboard share. */
export interface PlanText {
  readonly faults: readonly { readonly title: string; readonly errors: readonly PlanError[] }[]
  readonly services: readonly { readonly service: string; readonly rows: readonly PlanRow[] }[]
  readonly summary: string
  /** What is wrong with the plan as a whole. Absent if nothing is. */
  readonly verdict?: string
}

export function describePlan(plan: Plan): PlanText {
  const { errors, unchecked = [], services, unchanged } = plan
  const faults = [
    { title: "These objects are invalid:", errors: errors.filter(({ request }) => !request) },
    {
      title: "These objects apply, but do not get what they request:",
      errors: errors.filter(({ request }) => request),
    },
    { title: "The API server could not decide on these objects:", errors: unchecked },
  ]
  const verdict = findVerdict(plan)
  return {
    faults: faults.filter((fault) => fault.errors.length > 0),
    services: services.map((change) => ({ service: change.service, rows: listRows(change) })),
    summary:
      services.length > 0
        ? `${pluralize(services.length, "Service")} would change or be at risk, ${pluralize(unchanged, "other Service")} unchanged`
        : `no address or announcement changes (${pluralize(unchanged, "Service")} checked)`,
    ...(verdict !== undefined && { verdict }),
  }
}

function findVerdict({ errors, unchecked = [], services }: Plan): string | undefined {
  if (errors.some(({ request }) => !request)) return "The planned configuration is invalid. Fix the listed errors."
  if (errors.length > 0) return "The manifests apply, but the controller would refuse a request."
  if (unchecked.length > 0) return `The plan is ${conclude(true, unchecked.length).text}.`
  const pending = services.filter((change) => change.pending).length
  return pending > 0 ? `${pluralize(pending, "Service")} would be pending, without an address.` : undefined
}

function listRows(change: ServiceChange): readonly PlanRow[] {
  const { addresses, pool, announcements, additional = [], risks = [], warnings = [], notes } = change
  const { before, after, reasons } = addresses
  const list = (ips: readonly string[]) => (ips.length === 0 ? "none" : ips.join(", "))
  const hasMoved = before.join() !== after.join()
  const isPending = after.length === 0
  const from =
    pool === undefined || isPending || splitAddresses(after).additional.length > 0 ? "" : ` (pool ${quoteName(pool)})`
  const stays = isPending ? "none" : `${list(after)}, stays`
  const rows = (title: string, texts: readonly string[]) => texts.map((text) => ({ title, text }))
  const describePart = ({ layer2, bgp }: ServiceChange["announcements"], of = "") => [
    ...rows(
      "layer 2",
      describeLayer2Change(layer2, hasMoved).map((text) => `${of}${text}`),
    ),
    ...rows("", layer2.reasons),
    ...rows("bgp", [
      ...bgp.stops.map((route) => `- ${formatRoute(route)}`),
      ...bgp.starts.map((route) => `+ ${formatRoute(route)}`),
      ...(bgp.preferences ?? []).map(({ node, preference }) => `${of}${preference} preference from ${node}`),
    ]),
    ...rows("", bgp.reasons),
  ]

  return [
    ...rows("address", [hasMoved ? `${list(before)} -> ${list(after)}${from}` : stays]),
    ...rows("", hasMoved || isPending ? reasons : []),
    ...describePart(announcements),
    ...additional.flatMap((part) => describePart(part, `${part.address}: `)),
    ...rows("at risk", risks),
    ...rows("warning", warnings),
    ...rows("note:", notes),
  ]
}

/** Formats a Service's old and new layer 2 announcing node. Returns no line if the node, its interfaces and the addresses stay. */
function describeLayer2Change(
  { before, after, interfaces }: ServiceChange["announcements"]["layer2"],
  hasMoved: boolean,
): readonly string[] {
  const list = (names: "all" | readonly string[]) => [names].flat().map(quoteName).join(", ")
  const links = interfaces ? [`interfaces ${list(interfaces.before)} -> ${list(interfaces.after)}`] : []
  if (before !== after) return [`${before ?? "none"} -> ${after ?? "none"}`, ...links]
  return hasMoved && after !== undefined ? [`${after}, stays`, ...links] : links
}

const formatRoute = ({ prefix, peers, nodes }: PlannedRoute): string =>
  `${prefix} to ${peers.join(", ")} from ${nodes.join(", ")}`
