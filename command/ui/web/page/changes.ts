import { splitService } from "../../model/parts.ts"
import type { TimelineEvent, ViewModel, ServiceModel } from "../../model/view-model.ts"

/** A change in the cluster that the dashboard detects by comparing two consecutive snapshots of the cluster's state. */
export interface TimelineChange extends TimelineEvent {
  /** A summary such as "Services moved from node-1". Changes with the same summary are merged into one event. */
  readonly group?: string
  /** The Services or sessions of a group. One that changes twice counts once. */
  readonly members?: ReadonlySet<string>
}

type ChangeText = Omit<TimelineChange, "atMs" | "service">

const mergeWithinMs = 10_000
const maxChanges = 200
const maxDetails = 50

/** Adds cluster changes to the dashboard's list, newest first. Related changes, such as those of one failover, form one item. */
export function mergeChanges(
  known: readonly TimelineChange[],
  added: readonly TimelineChange[],
): readonly TimelineChange[] {
  const merged = [...known]
  for (const change of added.toReversed()) {
    const { group, atMs, severity, text } = change
    const index =
      group === undefined ? -1 : merged.findIndex((other) => other.group === group && atMs - other.atMs < mergeWithinMs)
    const earlier = merged[index]
    const members = new Set(earlier?.members).add(change.service ?? text)
    if (earlier === undefined || group === undefined || members.size === 1) merged.unshift({ ...change, members })
    else {
      const details = [...(earlier.details ?? [earlier.text]), text].slice(0, maxDetails)
      merged[index] = { atMs: earlier.atMs, severity, group, members, text: `${members.size} ${group}`, details }
    }
  }
  return merged.slice(0, maxChanges)
}

/** Lists the changes to Services, nodes and BGP sessions between two versions of the dashboard's view model, newest first. */
export function diffViewModels(before: ViewModel, after: ViewModel): readonly TimelineChange[] {
  const { atMs } = after
  const changes: TimelineChange[] = []
  // An unchanged Service is the same object in both view models, so comparing references is enough.
  const known = new Set(before.services)
  const now = new Set(after.services)
  const services = new Map(before.services.flatMap((other) => (now.has(other) ? [] : [[other.key, other] as const])))
  for (const service of after.services) {
    if (known.has(service)) continue
    const old = services.get(service.key)
    services.delete(service.key)
    for (const change of diffService(old, service)) changes.push({ atMs, service: service.key, ...change })
  }
  for (const { key } of services.values())
    changes.push({ atMs, severity: "plain", group: "Services were removed", text: `Service ${key} was removed` })
  for (const change of [...diffNodes(before, after), ...diffSessions(before, after)]) changes.push({ atMs, ...change })
  return changes.reverse()
}

function* diffService(old: ServiceModel | undefined, service: ServiceModel): Iterable<ChangeText> {
  const { key, addresses, layer2, problem } = service
  const previous = old?.addresses ?? []
  const assigned = addresses.filter((ip) => !previous.includes(ip))
  const freed = previous.filter((ip) => !addresses.includes(ip))
  if (assigned.length > 0)
    yield {
      severity: "good",
      group: "Services were assigned addresses",
      text: `${key} was assigned ${assigned.join(", ")}`,
    }
  if (freed.length > 0)
    yield { severity: "plain", group: "Services released addresses", text: `${key} released ${freed.join(", ")}` }

  const earlier = old === undefined ? [] : splitService(old)
  for (const part of splitService(service)) {
    const same = earlier.find((one) => one.addresses.some((ip) => part.addresses.includes(ip)))
    yield* diffAnnouncers(same ?? (service.parts ? undefined : old), part)
  }

  // Add a Service's new problem to the dashboard's event list, unless a node is listed as its layer 2 announcer.
  // In that case, the problem is that the node's speaker is not ready, and the node gets its own event for that.
  if (problem !== undefined && problem !== old?.problem && layer2.length === 0)
    yield { severity: "bad", group: `Services: ${problem}`, text: `${key}: ${problem}` }
}

function* diffAnnouncers(
  old: ServiceModel | undefined,
  { addresses, layer2, takeoverReason: reason }: ServiceModel,
): Iterable<ChangeText> {
  // Both nodes have a status object during a hand-over.
  const arrived = layer2.filter((node) => !old?.layer2.includes(node))
  const from = old?.layer2.join(", ") ?? ""
  const to = arrived.join(", ")
  const ips = addresses.join(", ")
  if (from === "" && to !== "")
    yield { severity: "good", group: "Services are now announced in layer 2 mode", text: `${to} announces ${ips}` }
  else if (to !== "")
    yield {
      severity: "warn",
      group: `Services moved from ${from}`,
      text: `${ips} moved from ${from} to ${to}`,
      ...(reason !== undefined && { reason }),
    }
}

function* diffNodes(before: ViewModel, after: ViewModel): Iterable<ChangeText> {
  const speakers = new Map(before.nodes.map(({ name, speaker }) => [name, speaker]))
  for (const { name, speaker } of after.nodes) {
    const old = speakers.get(name)
    if (old === undefined || old === speaker || speaker === "not-known") continue
    if (speaker === "ready") yield { severity: "good", text: `the speaker on ${name} is ready` }
    else if (speaker === "silent") yield { severity: "bad", text: `${name} is unreachable from all other nodes` }
    else yield { severity: "bad", text: `the speaker on ${name} is ${speaker === "none" ? "gone" : "not ready"}` }
  }
}

function* diffSessions(before: ViewModel, after: ViewModel): Iterable<ChangeText> {
  const sessions = new Map(before.sessions.map(({ node, router, up }) => [`${node} ${router}`, up]))
  for (const { node, router, up, lastError: reason } of after.sessions) {
    if (sessions.get(`${node} ${router}`) === up) continue
    if (up)
      yield { severity: "good", group: "BGP sessions came up", text: `BGP session to ${router} came up on ${node}` }
    else
      yield {
        severity: "bad",
        group: "BGP sessions went down",
        text: `BGP session to ${router} went down on ${node}`,
        ...(reason !== undefined && { reason }),
      }
  }
}
