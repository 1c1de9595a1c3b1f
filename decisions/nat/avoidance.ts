import { compareText } from "../../common/collections.ts"
import type { AvoidedAddress } from "../../common/nat-tables.ts"
import { maxSlicePorts, type ServiceKey } from "../../config/objects.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { ServedAddress } from "./address.ts"
import { listPods, listPorts, listTargets, type Pod, type PodTarget } from "./pods.ts"

interface DeadPod extends Pick<Pod, "node" | "group"> {
  /** When it left the Service's endpoints. Absent while it is one of them. */
  readonly goneMs?: number
}

export interface AvoidanceInput {
  /** The values of `Pod.group` that do not answer. */
  readonly deadGroups: ReadonlySet<string>
  readonly nodeIps: ReadonlySet<string>
  /** That of this node. */
  readonly zone: string | undefined
  readonly nowMs: number
}

export interface AvoidancePlan {
  readonly rules: AvoidedAddress
  /** By address. */
  readonly pods: ReadonlyMap<string, DeadPod>
  /** The Services that have reached a limit. */
  readonly limited: readonly ServiceKey[]
}

/** kube-proxy learns that a Pod has gone when this speaker does, but needs a while to write its rules. */
export const lingerMs = 10_000
/** The pairs of a port and a living Pod, for one Service. Its further ports get only the drop. */
export const maxTargets = 4_000

/** Decides which Pods of an address get no new connections, and where the connections go instead. `before` is its last plan. */
export function planAvoidance(
  ip: Ip,
  { services }: ServedAddress,
  before: AvoidancePlan | undefined,
  input: AvoidanceInput,
): AvoidancePlan | undefined {
  const parts = services.map((served) => ({ served, pods: listPods(ip, served, input.nodeIps) }))
  const all = parts.flatMap(({ pods }) => pods)
  const dead = findDeadPods(all, before, input)
  if (dead.size === 0) return undefined

  const ports = new Map<string, AvoidedAddress["ports"][number]>()
  const limited = new Set<ServiceKey>()
  for (const { served, pods } of parts) {
    const { key, hasAffinity = false } = served.service
    const sorted = pods.toSorted(byAddress)
    let count = 0
    for (const servicePort of listPorts(served, pods)) {
      const { protocol, port } = servicePort
      const targets = selectTargets(listTargets(servicePort, sorted), dead, input.zone)
      if (targets.length === 0) continue
      count += targets.length
      if (count > maxTargets || served.service.ports.length > maxSlicePorts) limited.add(key)
      const plain = count > maxTargets ? [] : targets.map((one) => ({ address: one.address, port: one.port }))
      ports.getOrInsert(`${protocol} ${port}`, { protocol, port, isSticky: hasAffinity, targets: plain })
    }
  }
  if (ports.size === 0) return undefined

  const hasHints = all.some(({ endpoint }) => endpoint.hintedZones !== undefined)
  const isRandom = !hasHints && services.every(({ service }) => service.hasAffinity !== true)
  const living = new Set(all.flatMap(({ address }) => (isRandom && !dead.has(address) ? address : [])))
  const rules = { dead: [...dead.keys()], living: [...living], ports: [...ports.values()] }
  return { rules, pods: dead, limited: [...limited] }
}

/** With the same order, all nodes give a sticky client the same Pod. */
const byAddress = (a: Pod, b: Pod) => compareText(a.address, b.address)

/** Returns what kube-proxy will choose from, once Kubernetes has removed the dead Pods. It follows hints only if all Pods have them. */
function selectTargets(targets: readonly PodTarget[], dead: AvoidancePlan["pods"], zone: string | undefined) {
  const living = targets.filter(({ address }) => !dead.has(address))
  const near = living.filter(({ pod }) => zone !== undefined && pod.endpoint.hintedZones?.includes(zone))
  return near.length > 0 && living.every(({ pod }) => pod.endpoint.hintedZones !== undefined) ? near : living
}

function findDeadPods(
  pods: readonly Pod[],
  before: AvoidancePlan | undefined,
  { deadGroups, nowMs }: AvoidanceInput,
): AvoidancePlan["pods"] {
  const dead = new Map<string, DeadPod>()
  for (const [address, { node, group, goneMs = nowMs }] of before?.pods ?? [])
    if (deadGroups.has(group) && nowMs - goneMs < lingerMs) dead.set(address, { node, group, goneMs })
  for (const { address, node, group } of pods) if (deadGroups.has(group)) dead.set(address, { node, group })
  // A Pod's successor on another node can have its address.
  for (const { address, group } of pods) if (!deadGroups.has(group)) dead.delete(address)
  return dead
}
