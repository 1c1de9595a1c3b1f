import { type AvoidedPort, type PortProtocol, portProtocols } from "../../common/nat-tables.ts"
import type { EndpointSliceEntry, ParsedService, ServiceEndpoints } from "../../config/objects.ts"
import { getIpFamily, type Ip, parseIp } from "../../protocols/ip.ts"
import { hasLocalTrafficPolicy, isEndpointReady, listServingEndpoints } from "../announcement/endpoints.ts"
import { listSources, type ServedAddress } from "./address.ts"

/** A Pod on a dead node, behind one port of a Service address. */
interface DeadPod {
  readonly node: string
  /** When it left the Service's endpoints. Absent while it is one of them. */
  readonly goneMs?: number
}

/** By `formatPort`, and then by the Pod's address. */
type DeadPods = ReadonlyMap<string, ReadonlyMap<string, DeadPod>>

export interface AvoidanceInput {
  readonly addresses: ReadonlyMap<Ip, ServedAddress>
  readonly deadNodes: ReadonlySet<string>
  /** False if the Services may have changed unseen. */
  readonly isFresh: boolean
  /** From the last plan. */
  readonly before: DeadPods
  readonly nowMs: number
}

export interface AvoidancePlan {
  readonly ports: readonly AvoidedPort[]
  readonly pods: DeadPods
  /** The nodes whose Pods are avoided. The value is true if this node announces one of the addresses. */
  readonly nodes: ReadonlyMap<string, boolean>
}

/** kube-proxy learns that a Pod has gone when this speaker does, but needs a while to write its rules. */
export const lingerMs = 10_000
/** More would delay the write. Further ports get only the drop. */
export const maxDetourRules = 5_000
/** Further ports are left to Kubernetes. */
export const maxDeadPods = 20_000

interface Pod {
  readonly address: Ip
  readonly port: number
  readonly endpoint: EndpointSliceEntry
}

export const formatPort = ({
  address,
  protocol,
  port,
}: Record<"address" | "protocol", string> & { readonly port: number }): string => `${address} ${protocol} ${port}`

/** Decides which Pods get no new connections, and where the connections go instead. */
export function planAvoidance(input: AvoidanceInput): AvoidancePlan {
  const plan = {
    ports: [] as AvoidedPort[],
    pods: new Map<string, ReadonlyMap<string, DeadPod>>(),
    nodes: new Map<string, boolean>(),
  }
  if (input.deadNodes.size === 0) return plan
  let [detourRules, deadPods] = [0, 0]
  for (const { id, service, pods, isHere } of listPorts(input.addresses)) {
    const key = formatPort(id)
    const living = pods.filter(({ endpoint }) => !input.deadNodes.has(endpoint.nodeName ?? ""))
    const dead = findDeadPods(key, pods, living, input)
    if (living.length === 0 || dead.size === 0 || plan.pods.has(key) || deadPods + dead.size > maxDeadPods) continue
    deadPods += dead.size

    const sources = listSources(service, id.address)
    const rules = living.length + (sources === "all" ? 0 : sources.length)
    const isRandom = service.hasAffinity !== true && pods.every(({ endpoint }) => endpoint.hintedZones === undefined)
    const hasDetour = isRandom && input.isFresh && detourRules + rules <= maxDetourRules
    if (hasDetour) detourRules += rules

    const detour = { sources, pods: living.map(({ address, port }) => ({ address, port })) }
    plan.ports.push({ ...id, dead: [...dead.keys()], ...(hasDetour && { detour }) })
    plan.pods.set(key, dead)
    for (const { node } of dead.values()) plan.nodes.set(node, isHere || plan.nodes.get(node) === true)
  }
  return plan
}

/** Yields each port for which kube-proxy chooses among the Pods of all nodes. */
function* listPorts(addresses: AvoidanceInput["addresses"]) {
  for (const [address, { services, announced }] of addresses)
    for (const { service, endpoints } of services) {
      if (hasLocalTrafficPolicy(service)) continue
      for (const [index, { protocol, port }] of service.ports.entries()) {
        if (!Object.hasOwn(portProtocols, protocol)) continue
        const id = { address, protocol: protocol as PortProtocol, port }
        yield { id, service, pods: listPods(address, service, index, endpoints), isHere: announced === "here" }
      }
    }
}

/** Lists what kube-proxy chooses from: the ready Pods or, if there is none, those that terminate and still serve. */
function listPods(
  ip: Ip,
  service: ParsedService,
  index: number,
  endpoints: ServiceEndpoints | undefined,
): readonly Pod[] {
  const [name, protocol] = [service.portNames?.[index] ?? "", service.ports[index]?.protocol]
  const serving = listServingEndpoints(endpoints).flatMap((endpoint) => {
    const address = parseIp(endpoint.addresses[0] ?? "")
    const port = endpoint.ports?.find((one) => one.name === name && one.protocol === protocol)?.port
    return address !== undefined && port && getIpFamily(address) === getIpFamily(ip) ? { address, port, endpoint } : []
  })
  const ready = serving.filter(({ endpoint }) => isEndpointReady(endpoint))
  // A Pod can be in two slices for a moment.
  return [...new Map((ready.length > 0 ? ready : serving).map((pod) => [`${pod.address} ${pod.port}`, pod])).values()]
}

function findDeadPods(
  key: string,
  pods: readonly Pod[],
  living: readonly Pod[],
  { deadNodes, before, nowMs }: AvoidanceInput,
): ReadonlyMap<string, DeadPod> {
  const dead = new Map<string, DeadPod>()
  for (const [address, { node, goneMs = nowMs }] of before.get(key) ?? [])
    if (deadNodes.has(node) && nowMs - goneMs < lingerMs) dead.set(address, { node, goneMs })

  // With hints, kube-proxy chooses only among the Pods of its zone, and these must not all be dropped.
  const zones = new Set(living.flatMap(({ endpoint }) => endpoint.hintedZones ?? []))
  for (const { address, endpoint } of pods) {
    const { nodeName: node = "", hintedZones = [] } = endpoint
    if (deadNodes.has(node) && hintedZones.every((zone) => zones.has(zone))) dead.set(address, { node })
    else dead.delete(address)
  }
  // A Pod's successor on another node can have its address.
  for (const { address } of living) dead.delete(address)
  return dead
}
