import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { asString, getObjectAt } from "../../../common/json.ts"
import { compileUsable, type Omissions } from "../../../config/compile.ts"
import type { ConfigResources } from "../../../config/objects.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import { deduplicate, formatList, pluralize } from "../../../diagnosis/text.ts"
import { getName } from "../../../kubernetes/client/connection/metadata.ts"
import { findCondition, type KindLister } from "../../../kubernetes/objects.ts"
import { isUnreadySpeaker, readPodHealth } from "./pods.ts"

/** What an invalid configuration costs. */
export interface RestartCost {
  /** What a speaker leaves out after a restart. Undefined if that is not known. */
  readonly omissions: Omissions | undefined
  /** The nodes whose speakers have started since the configuration became invalid. */
  readonly restarted: readonly string[]
  /** True if some speaker still has its last valid configuration. */
  readonly isKept: boolean
}

/** Makes one finding of the configuration's errors, which the daemons word differently. An error that no speaker has costs nothing. */
export function checkConfiguration(errors: readonly string[], cost: RestartCost | undefined): readonly HealthFinding[] {
  const [first, ...others] = new Set(errors)
  if (first === undefined) return []
  const [line = ""] = first.split("\n")
  const more = others.length === 0 ? "" : `, and ${pluralize(others.length, "more error")}`
  const message = `the configuration is invalid (${line.trim().replace(/\.$/, "")}${more})${cost === undefined ? "" : `. ${describeCost(cost)}`}`
  const beforeUpgrade = {
    text: "Correct this before you upgrade. A new speaker stays unready, and Kubernetes replaces all unready speakers at once",
  }
  const fix = [
    { text: "Show the errors", run: "kubectl get configurationstates -A" },
    ...((cost?.restarted.length ?? 0) > 1 ? [beforeUpgrade] : []),
  ]
  return [{ kind: "configuration-invalid", result: "failed", message, fix }]
}

/** Says what the next restart of a speaker will cost, or what it has cost. The text has no final period. */
function describeCost({ omissions, restarted, isKept }: RestartCost): string {
  if (restarted.length === 0) return `Each speaker ${describeRestart(omissions)}`
  const others = isKept ? ". The same will happen to each speaker that restarts" : ""
  return `On ${formatList(restarted)}, the speaker has started with this error, so it ${describeLoss(omissions)}${others}`
}

/** Says what a running speaker does with an invalid configuration, now and after a restart. The subject is left to the caller. */
export function describeRestart(omissions: Omissions | undefined): string {
  const loss = describeLoss(omissions)
  if (typeof omissions !== "object") return `keeps its last valid configuration until it restarts. It then ${loss}`
  return `holds back all changes to BGP until it restarts. It then applies them, and ${loss}`
}

function describeLoss(omissions: Omissions | undefined): string {
  if (omissions === undefined) return "leaves out what depends on this error"
  if (omissions === "all") return "announces nothing"
  const { peers, advertisements } = omissions
  const parts = [
    ...(peers.length > 0 ? [`the session to BGPPeer ${formatList(peers)}`] : []),
    ...(advertisements.length > 0
      ? [`every route that needs BGPAdvertisement ${formatList(advertisements)}, even if a valid one selects it too`]
      : []),
  ]
  if (parts.length === 0) return "leaves nothing out"
  return `leaves out ${parts.join(" and ")}. Layer 2 is not affected`
}

/** Combines the speakers' own accounts. A resource with node selectors can be invalid for some of them only. */
export function readCost(statuses: readonly SpeakerStatus[]): RestartCost {
  const stale = statuses.filter(({ configuration }) => configuration.stale)
  const known = stale.flatMap(({ configuration }) => configuration.omissions ?? [])
  const parts = known.filter((omissions) => omissions !== "all")
  const merged = {
    peers: deduplicate(parts.flatMap(({ peers }) => peers)),
    advertisements: deduplicate(parts.flatMap(({ advertisements }) => advertisements)),
  }
  const omissions = known.includes("all") ? "all" : parts.length > 0 ? merged : undefined
  // A speaker that runs a part of the configuration keeps that part if a pool becomes invalid too.
  const restarted = stale.filter((one) => (omissions === "all" ? isUnconfigured(one) : !one.configuration.loaded))
  return { omissions, restarted: restarted.map(({ node }) => node), isKept: restarted.length < stale.length }
}

/** Returns true for a speaker that has found nothing usable in the configuration. It does not join gossip, on purpose. */
export const isUnconfigured = ({ configuration: { stale, loaded, partial } }: SpeakerStatus): boolean =>
  stale && !loaded && !partial

/** Lists the lines of the errors in the ConfigurationStates. The controller's have an empty `node`. */
export const listReportedErrors = (listKind: KindLister): readonly { readonly node: string; readonly text: string }[] =>
  listKind("ConfigurationState").flatMap((object) => {
    const node = /^speaker-(.*)/.exec(getName(object))?.[1] ?? ""
    const lines = asString(getObjectAt(object, "status")["errorSummary"]).split("\n").filter(Boolean)
    return lines.map((text) => ({ node, text }))
  })

/** Returns the nodes whose speakers announce although their Pods are unready, because only a BGP resource is invalid. */
export function findPartialSpeakers(listKind: KindLister, resources: ConfigResources): ReadonlySet<string> {
  const reporting = new Set(listReportedErrors(listKind).map(({ node }) => node))
  if (reporting.size === 0) return reporting

  // The Pod of a dead node still seems to run.
  const down = listKind("Node").filter((node) => (findCondition(node, "Ready")?.status ?? "True") !== "True")
  const unready = readPodHealth(listKind("Pod")).filter(isUnreadySpeaker)
  const nodes = new Set(unready.map(({ node }) => node)).intersection(reporting).difference(new Set(down.map(getName)))
  return nodes.size > 0 && compileUsable(resources, {}).omissions === "all" ? new Set() : nodes
}
