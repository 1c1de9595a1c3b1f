// What would lock the owner out if the API server got this address.
import type { X509Certificate } from "node:crypto"
import tls from "node:tls"
import { asObjectArray, asStringArray } from "../../../common/json.ts"
import { drainTaint } from "../../../decisions/announcement/fitness.ts"
import { defaultApiPort } from "../../../decisions/api-address/settings.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { defineCollection } from "../../../kubernetes/client/connection/collections.ts"
import { getName, getNamespace } from "../../../kubernetes/client/connection/metadata.ts"
import { parseNode } from "../../../kubernetes/client/watch/parse/cluster.ts"
import { type ApiObject, indexByKind } from "../../../kubernetes/objects.ts"
import { type Ip, parseIp } from "../../../protocols/ip.ts"
import { getIngressAddresses, getServiceKey } from "../../admin/connect/select-services.ts"
import { apiGuide } from "../../admin/health/api-address.ts"
import { requireCollection } from "../../admin/manifests/cluster.ts"
import { createMigrationFinding as toFinding, type MigrationFinding } from "./finding.ts"
import { findDaemonContainer, listSpeakerSets } from "./installed.ts"
import type { ParsedNode } from "../../../config/objects.ts"

/** What a port has shown to this machine. */
type Reply = X509Certificate | "other" | "silent"

export interface ApiCheckInput {
  readonly ip: Ip
  /** Nodes, Services and DaemonSets. */
  readonly objects: readonly ApiObject[]
  readonly namespace: string
  /** The servers behind the Service `kubernetes`, and the other nodes of the control plane. */
  readonly servers: readonly { readonly ip: Ip; readonly reply: Reply }[]
  /** The reply at the address itself. */
  readonly reply: Reply
}

const flag = "--api-server-address="
const controlPlaneLabel = "node-role.kubernetes.io/control-plane"
const timeoutMs = 3_000

const hasAddress = ({ internalIPs, externalIPs = [] }: ParsedNode, ip: Ip): boolean =>
  [...internalIPs, ...externalIPs].includes(ip)

/** Returns the address that the installed speakers announce. */
export function findInstalledApiIp(objects: readonly ApiObject[], namespace: string): Ip | undefined {
  const args = listSpeakerSets(objects, namespace).flatMap((one) => findDaemonContainer(one, "speaker")?.args ?? [])
  return parseIp(args.findLast((arg) => arg.startsWith(flag))?.slice(flag.length) ?? "")
}

/** It sends no credentials, so the certificate need not be trusted. */
function fetchCertificate(host: string, port: number): Promise<Reply> {
  const { promise, resolve } = Promise.withResolvers<Reply>()
  const socket = tls.connect({ host, port, rejectUnauthorized: false, timeout: timeoutMs }, () =>
    resolve(socket.getPeerX509Certificate() ?? "other"),
  )
  socket.on("timeout", () => resolve(socket.connecting ? "silent" : "other"))
  socket.on("error", ({ code }: NodeJS.ErrnoException) => resolve(code?.endsWith("UNREACH") ? "silent" : "other"))
  return promise.finally(() => socket.destroy())
}

/** @throws {UserError} if the Services or the servers cannot be listed. */
export async function readApiCheck(
  cluster: ApiClient,
  known: Pick<ApiCheckInput, "ip" | "objects" | "namespace">,
): Promise<ApiCheckInput> {
  const slices = defineCollection("discovery.k8s.io/v1", "endpointslices", "EndpointSlice", "default")
  const [services, listed] = await Promise.all([
    requireCollection(cluster, defineCollection("v1", "services", "Service")),
    requireCollection(cluster, { ...slices, fieldSelector: "metadata.name=kubernetes" }),
  ])
  const [slice] = indexByKind(listed)("EndpointSlice")
  const port = slice?.ports?.[0]?.port ?? defaultApiPort
  const running = asObjectArray(slice?.endpoints).flatMap(
    ({ addresses }) => parseIp(asStringArray(addresses)[0] ?? "") ?? [],
  )
  // A server that restarts is no endpoint meanwhile.
  const absent = indexByKind(known.objects)("Node")
    .map((node) => parseNode(node))
    .filter((node) => controlPlaneLabel in node.labels && !running.some((ip) => hasAddress(node, ip)))
  const ips = [...running, ...absent.flatMap(({ internalIPs }) => internalIPs.slice(0, 1))]
  const [reply, servers] = await Promise.all([
    fetchCertificate(known.ip, port),
    Promise.all(ips.map(async (ip) => ({ ip, reply: await fetchCertificate(ip, port) }))),
  ])
  return { ...known, objects: [...known.objects, ...services], servers, reply }
}

/** The chart's speakers tolerate these, and each DaemonSet those of the node's conditions. */
const isTolerated = (key: string): boolean =>
  [drainTaint, "CriticalAddonsOnly"].includes(key) ||
  /^(node-role\.kubernetes\.io\/(master|control-plane)|node\.kubernetes\.io\/(?!out-of-service).*)$/.test(key)

export function* checkApiAddress(input: ApiCheckInput): Iterable<MigrationFinding> {
  const { ip, objects, namespace, servers } = input
  const listKind = indexByKind(objects)
  const nodes = listKind("Node").map((node) => parseNode(node))
  const isInstalled = listSpeakerSets(objects, namespace).length > 0
  const speakers = listKind("Pod").filter((pod) => getNamespace(pod) === namespace && /speaker/.test(getName(pod)))
  if (servers.length === 0) yield toFinding("unknown", "API servers", "The Service kubernetes lists no endpoint.")

  for (const server of servers) {
    const node = nodes.find((one) => hasAddress(one, server.ip))
    const subject = `API server ${node?.name ?? server.ip}`
    if (typeof server.reply === "string")
      yield toFinding(
        "unknown",
        subject,
        `Its certificate was not checked, because this machine does not reach ${server.ip}.`,
      )
    else if (server.reply.checkIP(ip) === undefined)
      yield toFinding("first", subject, `Its certificate does not name ${ip}. Add the address: ${apiGuide}`)

    const taint = node?.taints?.find(({ key, effect }) => effect !== "PreferNoSchedule" && !isTolerated(key))
    if (node === undefined) yield toFinding("first", subject, "It runs on no Node, so no speaker can announce it.")
    else if (speakers.some(({ spec }) => spec?.nodeName === node.name)) continue
    else if (taint !== undefined)
      yield toFinding("first", subject, `It would have no speaker. Add the taint ${taint.key} to speaker.tolerations.`)
    else if (isInstalled && !node.taints?.some(({ key }) => key === "CriticalAddonsOnly"))
      yield toFinding(
        "first",
        subject,
        "Its node has no speaker. Check speaker.nodeSelector and speaker.tolerateMaster.",
      )
  }

  const subject = `Address ${ip}`
  const owner = nodes.find((one) => hasAddress(one, ip))
  if (owner !== undefined) yield toFinding("first", subject, `Node ${owner.name} has it. Choose an unused one.`)
  for (const service of listKind("Service"))
    if (
      [...getIngressAddresses(service), ...asStringArray(service.spec?.externalIPs)].some((one) => parseIp(one) === ip)
    )
      yield toFinding("first", subject, `Service ${getServiceKey(service)} has it. Choose an unused one.`)
  if (owner === undefined && findInstalledApiIp(objects, namespace) !== ip) yield* checkOtherHost(input, subject)

  yield toFinding(
    "unknown",
    "Kubelets of the control plane",
    `Not checked. If they use ${ip}, nothing starts after a power cut. On each of these nodes, look:`,
    `grep server: ${kubeletFile}`,
  )
  yield toFinding(
    "unknown",
    "If that shows the address, or a name for it",
    "Put in the node's own address, and then restart the kubelet:",
    `sed -i 's|server: .*|server: https://NODE_IP:${defaultApiPort}|' ${kubeletFile}`,
  )
}

const kubeletFile = "/etc/kubernetes/kubelet.conf"

function* checkOtherHost({ reply, servers }: ApiCheckInput, subject: string): Iterable<MigrationFinding> {
  const certificates = servers.flatMap((one) => (typeof one.reply === "string" ? [] : one.reply))
  if (reply === "silent") {
    if (certificates.length === 0) yield toFinding("unknown", subject, "Whether another host has it was not checked.")
  } else if (reply !== "other" && certificates.some(({ fingerprint256 }) => fingerprint256 === reply.fingerprint256))
    yield toFinding("different", subject, `It already leads to an API server. To take it over: ${apiGuide}`)
  else yield toFinding("first", subject, "Another host answers there. Choose an unused one.")
}
