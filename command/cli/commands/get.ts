import { reconstructState } from "../../../actors/history/historical-state.ts"
import { mergeHistories } from "../../../actors/history/merge.ts"
import type { Replay } from "../../../actors/history/replay.ts"
import { type Daemon, findDaemons } from "../../admin/connect/daemons.ts"
import { findSilentNodes } from "../../admin/health/components.ts"
import { fetchHistories } from "../../admin/history.ts"
import { isUnreadySpeaker, readPodHealth } from "../../admin/health/pods.ts"
import type { SpeakerAnswers } from "../../admin/health/speakers.ts"
import { readSpeakerStatuses } from "../../admin/status/read.ts"
import { type ClusterOptions, selectCluster, withCluster } from "../../admin/connect/cluster.ts"
import { fetchServices, type ServiceScope, createScopeFilter } from "../../admin/connect/select-services.ts"
import { parseCommandTarget, type ResourceType, unknownTypeError } from "../../admin/connect/target.ts"
import { listCollection, requireCollection } from "../../admin/manifests/cluster.ts"
import { findLoadBalancerClass } from "../../admin/manifests/load-balancer-class.ts"
import { createObjectSet } from "../../admin/manifests/objects.ts"
import { listStatusCollections } from "../../admin/manifests/reported-status.ts"
import { formatTable } from "../../admin/table.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { printError, print } from "../../../common/output.ts"
import { UserError } from "../../../common/user-error.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import {
  addressSourceCollection,
  type Collection,
  configStateCollection,
  nodeCollection,
  podCollection,
  serviceCollection,
  sessionStateCollection,
  silentNodeCollection,
} from "../../../kubernetes/client/connection/collections.ts"
import { controllerConfigMaps } from "../../../kubernetes/client/writers/config-map-store.ts"
import { configurationCollections } from "../../../kubernetes/client/watch/parse/configuration.ts"
import { asString, type JsonObject } from "../../../common/json.ts"
import { indexByKind, type Pod } from "../../../kubernetes/objects.ts"
import { listContainerStatuses, selectDaemonPods } from "../../admin/connect/pods.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { getServiceStatus } from "../../ui/terminal/service-text.ts"
import { buildViewModel } from "../../ui/model/build-view-model.ts"
import type { ViewModel } from "../../ui/model/view-model.ts"
import type { OutputFormat } from "../connect-options.ts"
import { isStructuredOutput, printStructured } from "../output.ts"
import { resourceListings, type Row } from "./get-tables.ts"
import { expandPeers } from "../../admin/status/resolved-peers.ts"
import { findMetallb, listUnwrittenKinds } from "../../admin/metallb/installation.ts"

export interface GetOptions extends ClusterOptions, ServiceScope {
  readonly troupeNamespace: string
  readonly lbClass?: string
  readonly headers: boolean
  readonly resolved?: boolean
  readonly output: OutputFormat
}

const types: readonly ResourceType[] = ["service", "pool", "source", "peer", "node"]

/**
 * Runs `troupe get` and returns the exit code.
 * @throws {UserError} if the type is unknown, the list fails, or the name is not found.
 */
export function runGetCommand(words: readonly string[], options: GetOptions): Promise<number> {
  const { output } = options
  const { type: named, name } = parseCommandTarget(words, types)
  const isQualified = name !== undefined && (name.includes("/") || parseIp(name) !== undefined)
  if (named === undefined && !isQualified) throw unknownTypeError(name ?? "", types)
  const type = named ?? "service"

  if (options.resolved === true) {
    if (type !== "peer" || name !== undefined || options.selector)
      throw new UserError("--resolved applies to all peers together: troupe get peers --resolved")
    return withCluster(options, (cluster) => printResolved(cluster, options))
  }

  return withCluster(options, async (cluster) => {
    const spansNamespaces = options.allNamespaces === true || isQualified
    const scope = spansNamespaces
      ? options
      : { ...options, namespace: options.namespace ?? cluster.namespace ?? "default" }
    const rows = await readRows(cluster, type, name, scope)
    if (name !== undefined && rows.length === 0)
      throw new UserError(
        type === "service" ? `Troupe does not manage the Service ${name}.` : `No ${type} is named ${name}.`,
      )

    const items = rows.map(({ item }) => item)
    if (isStructuredOutput(output))
      printStructured(output, name !== undefined && items.length === 1 ? items[0] : { items })
    else if (rows.length === 0)
      printError(
        type === "service" && !spansNamespaces
          ? `No LoadBalancer Services found in namespace ${scope.namespace}. Use -A for all namespaces.`
          : `No ${type}s found.`,
      )
    else print(formatRows(rows, options, spansNamespaces))
    return exitCode.ok
  })
}

/** Reads the rows of the table, and warns of what could not be read. */
async function readRows(
  cluster: ApiClient,
  type: ResourceType,
  name: string | undefined,
  options: GetOptions,
): Promise<readonly Row[]> {
  const { troupeNamespace: installNamespace } = options
  const { objects, readErrors, withoutCrd } = await read(cluster, type, name, options)

  const loadBalancerClass = options.lbClass ?? findLoadBalancerClass(objects, installNamespace)
  const context = {
    cluster: "",
    installNamespace,
    loadBalancerClass,
    atMs: Date.now(),
    isListing: true,
    withoutCrd,
    answering: new Map(),
    subnets: new Map(),
  }
  const objectSet = createObjectSet(objects, installNamespace)
  let model = buildViewModel(objectSet, { ...context, readErrors })

  if (type === "service" && model.services.some((service) => getServiceStatus(service) === "Unannounced")) {
    const speakers = indexByKind(objects)("Pod").filter(isSpeakerPod)
    const polled = await askSpeakers(cluster, speakers, options)
    if (polled.silent.size > 0 && speakers.some(isRestarting))
      readErrors.set("restart", "a speaker is restarting, and not all speakers could be asked what they announce")
    else if (polled.silent.size > 0 && !areReady(speakers))
      readErrors.set("stand-ins", "a speaker is down, and not all others could be asked whether they stand in")
    const records = await readRecords(cluster, objects, model, options)
    model = buildViewModel(objectSet, {
      ...context,
      readErrors,
      health: { polled },
      answering: findAnswering(polled),
      readRecords: () => records,
    })
  }

  const unwritten = listUnwrittenKinds(findMetallb(objects, installNamespace))
  for (const { kind } of listStatusCollections(installNamespace))
    if (withoutCrd.has(kind) && !unwritten.includes(kind))
      readErrors.set(kind, `the CRD of ${kind} is not installed, so the speakers cannot report there`)
  for (const error of new Set(readErrors.values())) printError(`Warning: ${error}`)

  const couldRead = (...kinds: readonly string[]) =>
    !kinds.some((kind) => readErrors.has(kind) || unwritten.includes(kind))
  const rows = resourceListings[type](model, couldRead, objects)
  return rows.filter(({ item }) => type === "service" || name === undefined || item.name === name)
}

function formatRows(rows: readonly Row[], { output, headers }: GetOptions, spansNamespaces: boolean): string {
  const cells = rows.map(({ columns, wide }) =>
    Object.entries({ ...columns, ...(output === "wide" && wide) }).filter(
      ([title]) => spansNamespaces || title !== "NAMESPACE",
    ),
  )
  const head = headers ? cells.slice(0, 1).map((row) => row.map(([title]) => title)) : []
  const body = cells.map((row) =>
    row.map(([, value]) => String(value ?? "<unknown>").replaceAll(/\s+/g, " ") || "<none>"),
  )
  return formatTable([...head, ...body])
}

/** How long after a speaker's end or start the status objects may lag behind. */
const settleMs = 60_000

const isSpeakerPod = (pod: Pod): boolean =>
  selectDaemonPods([pod]).some(({ component, isMetallb }) => component === "speaker" && !isMetallb)

function isRestarting(pod: Pod): boolean {
  const times = listContainerStatuses(pod).flatMap(({ state, lastState }) => [
    state?.running?.startedAt,
    lastState?.terminated?.finishedAt,
  ])
  const isFresh = (time: unknown) => Math.abs(Date.now() - Date.parse(asString(time))) < settleMs
  return pod.metadata?.deletionTimestamp !== undefined || [pod.metadata?.creationTimestamp, ...times].some(isFresh)
}

const areReady = (pods: readonly Pod[]): boolean =>
  readPodHealth(pods).filter(({ isReady }) => isReady).length === pods.length

/** More speakers are asked only if their Pods show a restart, which they do not between two Pods of one node. */
const maxAsked = 16

/** No object shows a stand-in, and a speaker's status objects go with its Pod. So only the speakers know if nobody announces. */
async function askSpeakers(cluster: ApiClient, pods: readonly Pod[], options: GetOptions): Promise<SpeakerAnswers> {
  const isSteady = areReady(pods) && !pods.some(isRestarting)
  if (pods.length === 0 || (isSteady && pods.length > maxAsked)) return { statuses: [], silent: new Map() }
  // A new speaker announces before its Pod is ready. Any other that is not ready may be on a dead node, and would time out.
  const live = pods.filter((pod) => areReady([pod]) || (isRestarting(pod) && !pod.metadata?.deletionTimestamp))
  const listNodes = (some: readonly Pod[]) => new Set(selectDaemonPods(some).map(({ node }) => node))
  const down = listNodes(pods).difference(listNodes(live))
  const asked = (await findSpeakers(cluster, options)).filter(({ name }) => !down.has(name))
  const { answers, silent } = await readSpeakerStatuses(asked, () => ({ services: "layer2" }))
  return { statuses: answers.map(({ status }) => status), silent }
}

/** Returns the node that says that it announces each address by layer 2. */
const findAnswering = ({ statuses }: SpeakerAnswers) =>
  new Map(
    statuses.flatMap(({ node, services }) =>
      services.flatMap(({ ips, layer2 }) => (layer2.announced ? ips.map((ip) => [ip, { node }] as const) : [])),
    ),
  )

/** While the status of a Service names an unreachable node, only the other speakers' histories tell who has its address. */
async function readRecords(
  cluster: ApiClient,
  objects: readonly JsonObject[],
  { services }: ViewModel,
  options: GetOptions,
): Promise<Replay> {
  const reports = objects.filter(({ kind }) => kind === "SilentNodeReport")
  const silent = findSilentNodes(reports, readPodHealth(objects), new Map())
  const subjects = services.flatMap(({ layer2, addresses }) =>
    layer2.some((node) => silent.has(node)) ? addresses : [],
  )
  const speakers = subjects.length === 0 ? [] : await findSpeakers(cluster, options)
  const { responses } = await fetchHistories(
    speakers.filter(({ name }) => !silent.has(name)),
    { subjects },
  )
  return reconstructState(mergeHistories(responses), Number.POSITIVE_INFINITY)
}

async function findSpeakers(cluster: ApiClient, options: GetOptions): Promise<readonly Daemon[]> {
  const { troupeNamespace } = options
  const { daemons } = await findDaemons(cluster, await selectCluster(options), { troupeNamespace })
  return daemons.filter(({ component }) => component !== "controller")
}

async function printResolved(cluster: ApiClient, { troupeNamespace, output }: GetOptions): Promise<number> {
  const { peers, bgpAdvertisements } = configurationCollections(troupeNamespace)
  const collections = [peers, bgpAdvertisements, nodeCollection, sessionStateCollection(troupeNamespace)]
  const objects = await Promise.all(collections.map((collection) => requireCollection(cluster, collection)))
  const { items, warnings } = expandPeers(objects.flat())
  for (const warning of warnings) printError(`Warning: ${warning}`)
  printStructured(output === "json" ? "json" : "yaml", { apiVersion: "v1", kind: "List", items })
  return exitCode.ok
}

/**
 * Lists the resources of the requested type, and the related kinds that the table's columns need. Errors for the related kinds
 * are returned in `readErrors`.
 */
async function read(cluster: ApiClient, type: ResourceType, name: string | undefined, options: GetOptions) {
  const { troupeNamespace: installNamespace, selector = "" } = options
  const { pools, peers, l2Advertisements } = configurationCollections(installNamespace)
  const statuses = [
    podCollection(installNamespace),
    silentNodeCollection(installNamespace),
    ...listStatusCollections(installNamespace),
  ]
  const related: readonly Collection[] = {
    service: statuses,
    pool: [serviceCollection, podCollection(installNamespace), controllerConfigMaps(installNamespace)],
    source: [],
    peer: statuses,
    node: [serviceCollection, ...statuses],
  }[type]

  const readErrors = new Map<string, string>()
  const withoutCrd = new Set<string>()
  async function listOne(collection: Collection, isEssential = false): Promise<readonly JsonObject[]> {
    const listed = await listCollection(cluster, collection)
    if ("objects" in listed && listed.lacksCrd) withoutCrd.add(collection.kind)
    if ("objects" in listed) return listed.objects
    const error = `cannot list ${listed.resource}: ${listed.failure}`
    if (isEssential) throw new UserError(error)
    readErrors.set(collection.kind, error)
    return []
  }
  const listAll = async (all: readonly Collection[]) => (await Promise.all(all.map((one) => listOne(one)))).flat()

  const listed =
    type === "service"
      ? await fetchServices(cluster, name, options)
      : (
          await listOne(
            { pool: pools, source: addressSourceCollection(installNamespace), peer: peers, node: nodeCollection }[type],
            true,
          )
        ).filter(createScopeFilter({ selector }))
  const objects = [...listed, ...(await listAll(related))]
  const daemons = readPodHealth(objects)
  const hasPods = statuses.every((one) => related.includes(one)) && !readErrors.has("Pod")

  // An unready speaker still announces if only a BGP resource is invalid. These objects tell whether that is so.
  if (hasPods && daemons.some(isUnreadySpeaker)) {
    const more = [configStateCollection(installNamespace), pools, l2Advertisements]
    objects.push(...(await listAll(type === "node" ? more : [...more, nodeCollection])))
  }

  // Without a speaker, another program may announce the addresses, and no status object shows that.
  if (hasPods && !daemons.some(({ component }) => component === "speaker"))
    for (const { kind } of listStatusCollections(installNamespace))
      readErrors.set(
        kind,
        `found ${daemons.length > 0 ? "a controller, but no speaker," : "neither Troupe nor MetalLB"} in namespace ${installNamespace}`,
      )
  return { objects, readErrors, withoutCrd }
}
