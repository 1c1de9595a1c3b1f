import { readFile } from "node:fs/promises"
import { setTimeout as sleep } from "node:timers/promises"
import { apiGroup } from "../../common/api-group.ts"
import type { Log } from "../../common/log.ts"
import type { FrrHost } from "../../config/frr-host.ts"
import { listAddresses } from "../../io/interfaces.ts"
import { getInterfaceIndex } from "../../io/system-calls.ts"
import type { ApiClient } from "../../kubernetes/client/connection/api-client.ts"
import { frrK8sCollections } from "../../kubernetes/client/connection/collections.ts"
import { asNumber, asObjectArray, asString, getObjectAt } from "../../common/json.ts"
import { type Ip, ipFromBytes, isIpv6LinkLocal, parseIp } from "../../protocols/ip.ts"
import { requestObject } from "../../kubernetes/client/connection/requests.ts"

/** frr-k8s reloads FRR three seconds after a change. */
const maxWaitMs = 20_000
const pollMs = 200
const bgpPort = 179
const peersAnnotation = `${apiGroup}/awaited-peers`

export interface HandOver {
  /** The peers with which FRR had a session: their addresses, or the interfaces of unnumbered peers. */
  readonly peers: readonly string[]
  /** Deletes the FRRConfiguration. Until then it names the peers, for a speaker that replaces this one. */
  readonly finish: () => void
}

/**
 * Empties the FRRConfiguration that the frr-k8s backend left behind, and resolves when FRR has closed its sessions. Until then,
 * a router with graceful restart would take each connection of one backend for a restart of the other, and the session would
 * flap. frr-k8s reports its sessions only every two minutes, so this watches the node's connections.
 */
export async function takeOverFromFrrK8s(
  cluster: Pick<ApiClient, "request">,
  host: FrrHost,
  { namespace, nodeName }: { readonly namespace: string; readonly nodeName: string },
  log: Log,
): Promise<HandOver> {
  const configurations = frrK8sCollections.configurations(namespace)
  const name = `metallb-${nodeName}`
  const read = () => requestObject(cluster, configurations, { verb: "get", name })
  let found = await read()
  while (!found.ok && !(found.error.kind === "refused" && [403, 404].includes(found.error.status)))
    found = await sleep(1_000, undefined, { ref: false }).then(read)
  if (!found.ok) return { peers: [], finish: () => undefined }

  const finish = () => host.desire(undefined)
  const neighbors = asObjectArray(getObjectAt(found.value, "spec", "bgp")["routers"])
    .flatMap((router) => asObjectArray(router["neighbors"]))
    .map(({ address, interface: device, port }) => ({
      at: parseIp(asString(address)) ?? asString(device).trim(),
      port: asNumber(port) || bgpPort,
    }))
  const { metadata } = found.value
  const recorded = metadata?.annotations?.[peersAnnotation]
  // After a rollback, MetalLB fills the object again and leaves the annotation.
  if (recorded && neighbors.length === 0) return { peers: recorded.split(","), finish }

  const ports = neighbors.map(({ port }) => port)
  const before = await listConnections(ports)
  const peers = neighbors.map(({ at }) => at).filter((peer) => hasSession(peer, [...before.values()]))

  const body = { ...found.value, metadata: { ...metadata, annotations: { [peersAnnotation]: peers.join() } }, spec: {} }
  // An update needs the webhook of frr-k8s, and a deletion does not.
  if (peers.length === 0 || !(await requestObject(cluster, configurations, { verb: "update", name, body })).ok) finish()
  if (before.size > 0) await waitForClose(new Set(before.keys()), ports, log)
  return { peers, finish }
}

async function waitForClose(before: ReadonlySet<string>, ports: readonly number[], log: Log): Promise<void> {
  log.info("waiting for frr-k8s to close its BGP sessions", { op: "startup" })
  // One reload ends all of FRR's sessions. The other connections may be those of a CNI.
  for (const untilMs = performance.now() + maxWaitMs; performance.now() < untilMs;) {
    await sleep(pollMs, undefined, { ref: false })
    if (!before.isSubsetOf(await listConnections(ports))) return
  }
  log.warn(`frr-k8s has closed no BGP session within ${maxWaitMs / 1000} s, so this speaker connects anyway`, {
    op: "startup",
  })
}

interface Connection {
  readonly local: Ip | undefined
  readonly remote: Ip | undefined
}

/**
 * Returns true if one of the connections may be the session with a peer, which is an address or an interface. FRR opens an
 * unnumbered session from a link-local address, or from an IPv4 /30 or /31. An address that several interfaces have counts for all
 * of them.
 */
function hasSession(peer: string, connections: readonly Connection[]): boolean {
  if (parseIp(peer) !== undefined) return connections.some(({ remote }) => remote === peer)

  // Node's own list of interfaces has an address under its label, such as `eth0:1`.
  const index = getInterfaceIndex(peer)
  if (index <= 0) return false
  const own = listAddresses(index)
  // If the addresses are unknown, halting the rollout is safer than going on without the session.
  if (!own.ok) return true

  return own.value.some(({ address, prefixLength }) => {
    const isUnnumbered = address.includes(":") ? isIpv6LinkLocal(address) : prefixLength === 30 || prefixLength === 31
    return isUnnumbered && connections.some(({ local }) => local === parseIp(address))
  })
}

/**
 * Returns the established TCP connections to these ports, and those that a router has opened, by a key that names both ends
 * (proc_net_tcp in the kernel's documentation).
 */
async function listConnections(ports: readonly number[]): Promise<ReadonlyMap<string, Connection>> {
  const tables = await Promise.all(["tcp", "tcp6"].map((name) => readFile(`/proc/net/${name}`, "utf8").catch(() => "")))
  const rows = tables.join("").matchAll(/: (\w+):(\w+) (\w+):(\w+) 01 /g)
  const connections = new Map<string, Connection>()
  for (const [ends, local = "", localPort = "", remote = "", remotePort = ""] of rows) {
    const isAccepted = ports.length > 0 && Number.parseInt(localPort, 16) === bgpPort
    if (isAccepted || ports.includes(Number.parseInt(remotePort, 16)))
      connections.set(ends, { local: parseProcIp(local), remote: parseProcIp(remote) })
  }
  return connections
}

/** The kernel prints an address as 32-bit words, which are little-endian on amd64 and arm64. */
const parseProcIp = (hex: string): Ip | undefined => ipFromBytes(Buffer.from(hex, "hex").swap32())
