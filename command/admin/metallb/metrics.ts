/** Reads the metrics of MetalLB's speakers through the API server. Before 0.16, they show what no object does. */
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { getName, getNamespace } from "../../../kubernetes/client/connection/metadata.ts"
import { listContainers, type Pod } from "../../../kubernetes/objects.ts"
import { readTail } from "../connect/log-text.ts"
import { readPodFlag } from "../connect/pods.ts"

/** A BGP session in MetalLB's own words. */
export interface MetallbSession {
  readonly node: string
  /** The peer's address or interface. frr-k8s writes an IPv6 address with dashes. */
  readonly neighbor: string
  readonly vrf: string
  readonly state: string
  readonly error?: string
}

/** What one speaker says about itself. */
export interface SpeakerMetrics {
  readonly node: string
  /** True if it has rejected a configuration. This stays true if the faulty change is only undone. */
  readonly isStale: boolean
  /** The Services that it announces by layer 2. */
  readonly layer2: readonly string[]
  readonly bgp: readonly string[]
}

type Cluster = Pick<ApiClient, "open">

/** The flag that sets each server's port, and its default. */
const defaultPorts = { port: 7472, "metrics-port": 7473 }
type PortFlag = keyof typeof defaultPorts

/** The sidecar queries FRR for each request, which takes seconds on a busy node. */
const timeoutMs = 8_000
const maxBytes = 4 * 2 ** 20
const pauseMs = 5 * 60_000

/** When each server last failed. A refusal appears in audit logs, and a firewall costs a timeout, so neither is repeated soon. */
const failures = new WeakMap<Cluster, Partial<Record<PortFlag, number>>>()

/** Returns undefined unless each speaker answers, because the missing one may be the one that announces. */
export async function readSpeakerMetrics(
  cluster: Cluster,
  pods: readonly Pod[],
): Promise<readonly SpeakerMetrics[] | undefined> {
  const all = (await readPages(cluster, pods, "port")).flatMap(({ node, text }) => {
    const [stale] = parseSamples(text, "metallb_k8s_client_config_stale_bool")
    if (stale === undefined) return []
    const announced = parseSamples(text, "metallb_speaker_announced").filter(({ isSet }) => isSet)
    const listServices = (wanted: string) => [
      ...new Set(announced.flatMap(({ labels: { protocol, service = "" } }) => (protocol === wanted ? service : []))),
    ]
    return { node, isStale: stale.isSet, layer2: listServices("layer2"), bgp: listServices("bgp") }
  })
  return all.length > 0 && all.length === pods.length ? all : undefined
}

/** Returns the sessions of the FRR sidecars that answer. */
export const readSidecarSessions = async (cluster: Cluster, pods: readonly Pod[]): Promise<readonly MetallbSession[]> =>
  (await readPages(cluster, pods, "metrics-port")).flatMap(({ node, text }) =>
    parseSamples(text, "metallb_bgp_session_up").map(({ labels: { peer = "", vrf = "" }, isSet }) => ({
      node,
      // The port follows the address, without brackets even for IPv6.
      neighbor: peer.replace(/:\d+$/, ""),
      vrf: vrf === "default" ? "" : vrf,
      state: isSet ? "Established" : "not established",
    })),
  )

/** Asks the first Pod, and the others only if it answers. */
async function readPages(cluster: Cluster, [first, ...others]: readonly Pod[], flag: PortFlag) {
  if (first === undefined || performance.now() < (failures.get(cluster)?.[flag] ?? -Infinity) + pauseMs) return []
  const page = await readPage(cluster, first, flag)
  if (page === undefined) {
    failures.set(cluster, { ...failures.get(cluster), [flag]: performance.now() })
    return []
  }
  const pages = await Promise.all(others.map((pod) => readPage(cluster, pod, flag)))
  return [page, ...pages.filter((one) => one !== undefined)]
}

async function readPage(cluster: Cluster, pod: Pod, flag: PortFlag) {
  const [port = defaultPorts[flag]] = listContainers(pod).flatMap((container) => readPodFlag(container, flag) ?? [])
  const opened = await cluster.open({
    verb: "get",
    path: `/api/v1/namespaces/${getNamespace(pod)}/pods/${getName(pod)}:${Number(port)}/proxy/metrics`,
    resource: "pods/proxy",
    signal: AbortSignal.timeout(timeoutMs),
  })
  const read = opened.ok ? await readTail(opened.value, maxBytes).catch(() => undefined) : undefined
  return read?.omittedBytes === 0 ? { node: pod.spec?.nodeName ?? "", text: read.text } : undefined
}

/** Reads the samples of a gauge that is 0 or 1. Its labels are names and addresses, which need no escapes. */
const parseSamples = (text: string, name: string) =>
  text
    .split("\n")
    .filter((line) => line.startsWith(`${name}{`) || line.startsWith(`${name} `))
    .map((line) => ({
      labels: Object.fromEntries(
        line.matchAll(/[{,](\w+)="([^"]*)"/g).map(([, key = "", value]) => [key, value] as const),
      ),
      isSet: line.endsWith(" 1"),
    }))
