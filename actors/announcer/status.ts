import type { ServiceKey } from "../../config/facts.ts"
import type { WorkCounts } from "../../common/work-meter.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { PeersStatus } from "../peers/messages.ts"
import { type BgpDecision, describeBgp } from "../../decisions/announcement/bgp.ts"
import { describeLayer2 } from "../../decisions/announcement/layer2-reasons.ts"
import type { Layer2Decision } from "../../decisions/announcement/layer2.ts"
import { type NodeFault, nodeFault } from "../../decisions/announcement/node-eligibility.ts"
import { describeService } from "../../decisions/announcement/service.ts"
import type { Protocol } from "../../decisions/announcement/transition.ts"
import type { Withdrawal } from "../../decisions/announcement/withdrawal.ts"
import { missingToJoin } from "./joining.ts"
import { livenessOf } from "./members.ts"
import type {
  LivenessStatus,
  PoliciesStatus,
  ServiceStatus,
  SpeakerMetrics,
  SpeakerStatus,
  WitnessStatus,
} from "./messages.ts"
import type { Decided } from "./service.ts"
import { announcementsOf } from "./facts.ts"
import type { AnnouncerState } from "./state.ts"

export function statusOf(state: AnnouncerState, bgp: PeersStatus): SpeakerStatus {
  const { config, facts, configuration, layer2 } = state
  const decided = facts.records.values().flatMap((record) => (record.decided === undefined ? [] : [record.decided]))
  return omitUndefined({
    node: config.nodeName,
    synced: facts.synced,
    fault: faultOf(state),
    connection: facts.connection,
    configuration: {
      loaded: configuration.snapshot !== undefined,
      stale: configuration.stale,
      faults: configuration.faults,
    },
    gossip: gossipOf(state),
    missingToJoin: missingToJoin(state),
    interfaces: layer2.report?.interfaces ?? [],
    liveness: livenessStatus(state),
    policies: policiesStatus(state),
    witness: witnessStatus(state),
    ...bgp,
    services: [...decided].sort((a, b) => (a.key < b.key ? -1 : 1)).map(serviceStatus),
  })
}

const faultOf = ({ view, config }: AnnouncerState): NodeFault | undefined => view && nodeFault(view, config.nodeName)

function livenessStatus({ config, members, layer2 }: AnnouncerState): LivenessStatus | undefined {
  const liveness = livenessOf(config, members)
  if (liveness === undefined) return undefined
  const wire = layer2.report?.wire
  return liveness === "on"
    ? omitUndefined({ state: "on", wire })
    : omitUndefined({ state: "off", reason: liveness.off, wire })
}

function policiesStatus({ view, sticky }: AnnouncerState): PoliciesStatus | undefined {
  const election = view?.election
  if (election === undefined) return undefined
  const reason = election.kind === "off" ? election.why : undefined
  return omitUndefined({ state: election.kind, reason, claims: sticky.claiming?.claims.length ?? 0 })
}

function witnessStatus({ config, witness }: AnnouncerState): WitnessStatus | undefined {
  if (config.witness === undefined || witness.report === undefined) return undefined
  const { kind: _, ...report } = witness.report
  return { ...report, onSplit: config.witness.onSplit, left: [...witness.yielded] }
}

function gossipOf({ config, members }: AnnouncerState): SpeakerStatus["gossip"] {
  const { heard, speakers, settled } = members.membership
  if (config.gossip === undefined) return "off"
  if (heard === undefined && speakers === "unknown") return "unknown"
  return { members: heard ?? [], speakers: speakers === "unknown" ? [] : [...speakers].sort(), settled }
}

function serviceStatus({ key, announcement, verdict }: Decided): ServiceStatus {
  const { decision, because } = verdict
  const common = { key, reasons: because.map(describeService), verdict }
  if (decision.kind !== "considered") {
    const withheld = decision.kind === "stopped" ? decision.reason : undefined
    const neither: ServiceStatus["bgp"] = omitUndefined({ announced: false, withheld, reasons: [] })
    return { ...common, ips: [], bgp: neither, layer2: neither }
  }
  const { pool, ips, bgp, layer2 } = decision
  const election = layer2.because.find((reason) => reason.rule === "election")
  return {
    ...common,
    ips,
    pool,
    bgp: omitUndefined({
      announced: announcement?.bgp !== undefined,
      withheld: withheldBy(bgp.decision),
      reasons: bgp.because.map(describeBgp),
    }),
    layer2: omitUndefined({
      announced: announcement?.layer2 !== undefined,
      withheld: withheldBy(layer2.decision),
      reasons: layer2.because.map(describeLayer2),
      interfaces: layer2.decision.kind === "announce" ? layer2.decision.interfaces : undefined,
      leader: election?.candidates[0]?.node,
    }),
  }
}

const withheldBy = (decision: BgpDecision | Layer2Decision): Withdrawal | undefined =>
  decision.kind === "withhold" ? decision.reason : undefined

/** When all Services are due, every one of them waits, although only one message is on its way. */
function decidingOf({ pending, facts }: AnnouncerState): WorkCounts {
  const counts = pending.deciding.read()
  return pending.due === "all" ? { ...counts, depth: facts.records.size } : counts
}

export function metricsOf(state: AnnouncerState, bgp: PeersStatus): SpeakerMetrics {
  const announced: { service: ServiceKey; protocol: Protocol; ip: string }[] = []
  const { config, facts, configuration, drain, layer2 } = state
  for (const [service, announcement] of announcementsOf(facts.records)) {
    for (const protocol of ["bgp", "layer2"] as const) {
      if (announcement[protocol] === undefined) continue
      for (const ip of announcement.ips) announced.push({ service, protocol, ip })
    }
  }
  const { requestsReceived = {}, responsesSent = {}, gratuitousSent = {}, dropped, wire } = layer2.report ?? {}
  return omitUndefined({
    node: config.nodeName,
    announced,
    fault: faultOf(state),
    handOvers: { ...drain.handOvers },
    layer2: omitUndefined({ requestsReceived, responsesSent, gratuitousSent, dropped, wire }),
    policies: policiesStatus(state),
    witness: witnessStatus(state),
    ...bgp,
    updates: facts.updates,
    updateErrors: configuration.updateErrors,
    configurationLoaded: configuration.snapshot !== undefined,
    configurationStale: configuration.stale,
    deciding: decidingOf(state),
    configuring: configuration.meter.read(),
  })
}
