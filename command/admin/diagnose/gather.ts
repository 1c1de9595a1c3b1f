import { omitUndefined } from "../../../common/omit-undefined.ts"
import { UserError } from "../../../common/user-error.ts"
import type { ServiceKey } from "../../../config/objects.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import { flappingWindowMs } from "../../../diagnosis/flapping.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { configurationCollections } from "../../../kubernetes/client/watch/parse/configuration.ts"
import type { Ip } from "../../../protocols/ip.ts"
import type { ClusterSelection } from "../connect/cluster.ts"
import { type Daemon, findDaemons, type FoundDaemons } from "../connect/daemons.ts"
import { readRefusedWrites, readWorkloads } from "../health/read.ts"
import { readRivalSigns } from "../health/rivals.ts"
import { assessLeader, fetchHistories } from "../history.ts"
import { listCollection, listClusterObjects } from "../manifests/cluster.ts"
import { findLoadBalancerClass } from "../manifests/load-balancer-class.ts"
import { getObjectId, createObjectSet } from "../manifests/objects.ts"
import { listHealthCollections } from "../manifests/reported-status.ts"
import { readMetallbReports, refuseLegacyPools } from "../metallb/read.ts"
import { maxFullStatuses, readSpeakerStatuses } from "../status/read.ts"
import type { ClusterState } from "../health/cluster-state.ts"

/** Options that tell `gatherClusterState` which Troupe installation and which Services to read. */
export interface GatherClusterOptions {
  /** The namespace in which Troupe is installed. */
  readonly installNamespace: string
  readonly lbClass?: string | undefined
  readonly client?: Ip | undefined
  /** If set, the speakers are asked only about this Service. */
  readonly service?: ServiceKey | undefined
  /** The result of `checkWebhook`, which callers share between repeated reads. */
  readonly webhook?: Promise<readonly HealthFinding[]> | undefined
}

/** The state of a cluster, with the speakers that can run probes. */
export interface GatheredClusterState extends ClusterState {
  readonly speakers: readonly Daemon[]
  /** Why no speaker could be reached. */
  readonly unreachable?: string
}

/**
 * Reads the cluster's objects, the status of every speaker, and the recent history of every daemon.
 * @throws {UserError} if essential objects cannot be listed, or MetalLB has pools of an old kind.
 */
export async function gatherClusterState(
  cluster: ApiClient,
  selection: ClusterSelection,
  { installNamespace, lbClass, client, service, webhook }: GatherClusterOptions,
): Promise<GatheredClusterState> {
  // The dry run can take 10 s. The objects are read after it, so that they are fresh.
  const tested = await webhook
  const [listed, found, misplaced, workloads, rivalSigns] = await Promise.all([
    listClusterObjects(cluster, installNamespace, "everything", listHealthCollections(installNamespace)),
    findDaemons(cluster, selection, { troupeNamespace: installNamespace }).catch(toMissingDaemons),
    listMisplacedResources(cluster, installNamespace),
    readWorkloads(cluster, installNamespace),
    readRivalSigns(cluster),
  ])
  await refuseLegacyPools(cluster, listed.objects, installNamespace)

  const speakers = found.daemons.filter(({ component }) => component === "speaker")
  const [{ answers, silent, isForbidden }, { responses }, refusals, metallbReports] = await Promise.all([
    readSpeakerStatuses(speakers, (daemon) =>
      // Fetch the verdicts on all Services from only the first few speakers.
      // The diagnosis computes what the other speakers announce.
      service === undefined
        ? { services: speakers.indexOf(daemon) < maxFullStatuses ? "verdicts" : "none" }
        : { service },
    ),
    fetchHistories(found.daemons, { subjects: [], sinceMs: Date.now() - flappingWindowMs }),
    readRefusedWrites(cluster, listed.objects),
    readMetallbReports(cluster, [...listed.objects, ...workloads], installNamespace, service),
  ])

  // If no speaker responds either, the controller's silence says nothing, because the fault lies in the way to the Pods.
  const hasStatuses = answers.length > 0
  const hasController = responses.some(({ history }) => history.component === "controller")
  const isControllerKnown = hasController || hasStatuses || found.lab !== undefined

  const responders = new Set(responses.map(({ daemon }) => daemon))
  const missingHistories = answers.flatMap(({ daemon }) => (responders.has(daemon) ? [] : daemon.name))
  const hasControllerPod = found.lab === undefined && speakers.length < found.daemons.length
  if (hasControllerPod && hasStatuses && !hasController) missingHistories.push("the controller")

  const unread = [...listed.listErrors].flatMap(([resource, message]): readonly HealthFinding[] =>
    isRelevant(resource, hasStatuses) && !(metallbReports && ownResources.includes(resource))
      ? [{ kind: "unchecked", result: "unknown", message }]
      : [],
  )

  return omitUndefined({
    objects: createObjectSet(listed.objects, installNamespace),
    hasAllPods: !listed.listErrors.has("pods"),
    workloads: [...workloads, ...refusals.events],
    rivalSigns,
    installNamespace,
    loadBalancerClass: lbClass ?? findLoadBalancerClass(listed.objects, installNamespace),
    hasController: isControllerKnown ? hasController : undefined,
    leader: assessLeader(found.daemons, responses),
    statuses: answers.map(({ status }) => status),
    silent,
    isForbidden,
    findings: [...(tested ?? []), ...unread, ...refusals.findings],
    histories: responses.map(({ history }) => history),
    missingHistories,
    misplaced,
    metallbReports,
    nowMs: Date.now(),
    client,
    speakers,
    unreachable: hasStatuses ? undefined : ([...silent.values(), ...found.missing][0] ?? "no speaker is running"),
  })
}

/** A role that was made for MetalLB does not cover these. */
const ownResources = ["bgpsessionstates", "silentnodereports"]

/** Returns true if the verdict depends on a resource. Status objects matter only if no speaker has answered. */
const isRelevant = (resource: string, hasStatuses: boolean): boolean =>
  resource === "pods" || (!hasStatuses && resource !== "servicecidrs" && resource !== "configmaps")

function toMissingDaemons(thrown: unknown): FoundDaemons {
  if (!(thrown instanceof UserError)) throw thrown
  return { daemons: [], missing: [thrown.message] }
}

/** Lists configuration resources outside Troupe's namespace, as far as the user may list them. */
async function listMisplacedResources(cluster: ApiClient, installNamespace: string) {
  const lists = Object.values(configurationCollections(installNamespace)).map((collection) =>
    listCollection(cluster, {
      ...collection,
      path: collection.path.replace(`/namespaces/${installNamespace}/`, "/"),
    }),
  )
  return (await Promise.all(lists))
    .flatMap((listed) => ("objects" in listed ? listed.objects : []))
    .map((object) => getObjectId(object, installNamespace))
    .filter(({ namespace }) => namespace !== installNamespace)
}
