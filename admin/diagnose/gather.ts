import { omitUndefined } from "../../common/omit-undefined.ts"
import { UserError } from "../../common/user-error.ts"
import type { ServiceKey } from "../../config/objects.ts"
import { flappingWindowMs } from "../../diagnosis/flapping.ts"
import type { ApiClient } from "../../kubernetes/client/connection/api-client.ts"
import { configurationCollections } from "../../kubernetes/client/watch/parse/configuration.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { ClusterSelection } from "../connect/cluster.ts"
import { type Daemon, findDaemons, type FoundDaemons } from "../connect/daemons.ts"
import { selectDaemonPods } from "../connect/pods.ts"
import { fetchHistories } from "../history.ts"
import { listCollection, listClusterObjects } from "../manifests/cluster.ts"
import { findLoadBalancerClass } from "../manifests/load-balancer-class.ts"
import { getObjectId, createObjectSet } from "../manifests/objects.ts"
import { listStatusCollections } from "../manifests/reported-status.ts"
import { readSpeakerStatuses } from "../status/read.ts"
import type { ClusterState } from "./diagnosis-index.ts"

/** The maximum number of speakers from which `troupe diagnose` fetches the full list of Services. */
const maxFullStatuses = 8

/** Options that tell `gatherClusterState` which Troupe installation and which Services to read. */
export interface GatherClusterOptions {
  /** The namespace in which Troupe is installed. */
  readonly installNamespace: string
  readonly lbClass?: string | undefined
  readonly client?: Ip | undefined
  /** If set, the speakers are asked only about this Service. */
  readonly service?: ServiceKey | undefined
}

/** The cluster state that `troupe diagnose` has read, the speakers that can run probes, and a list of what it could not read. */
export interface GatheredClusterState extends ClusterState {
  readonly speakers: readonly Daemon[]
  /** Describes each daemon whose Pod is not running. */
  readonly missing: readonly string[]
  /** One message for each data source of the diagnosis that could not be read. */
  readonly unread: readonly string[]
  /** Why no speaker could be reached. */
  readonly unreachable?: string
}

/**
 * Reads the cluster's objects, the status of every speaker, and the recent history of every daemon.
 * @throws {UserError} if essential objects cannot be listed.
 */
export async function gatherClusterState(
  cluster: ApiClient,
  selection: ClusterSelection,
  { installNamespace, lbClass, client, service }: GatherClusterOptions,
): Promise<GatheredClusterState> {
  const [listed, found, misplaced] = await Promise.all([
    listClusterObjects(cluster, installNamespace, "everything", listStatusCollections(installNamespace)),
    findDaemons(cluster, selection, { troupeNamespace: installNamespace }).catch(toMissingDaemons),
    listMisplacedResources(cluster, installNamespace),
  ])
  const speakers = found.daemons.filter(({ component }) => component === "speaker")
  const [{ answers, silent }, { responses }] = await Promise.all([
    readSpeakerStatuses(speakers, (daemon) =>
      // Fetch the full list of Services from only the first few speakers.
      // The diagnosis computes what the other speakers announce.
      service === undefined ? { services: speakers.indexOf(daemon) < maxFullStatuses ? "all" : "none" } : { service },
    ),
    fetchHistories(found.daemons, { subjects: [], sinceMs: Date.now() - flappingWindowMs }),
  ])
  const hasControllerPod =
    found.lab === undefined &&
    selectDaemonPods(listed.objects.filter(({ kind }) => kind === "Pod")).some(
      ({ component, isRunning }) => component === "controller" && isRunning,
    )
  const canListPods = !listed.listErrors.has("pods")
  const hasController = responses.some(({ history }) => history.component === "controller")
  return omitUndefined({
    objects: createObjectSet(listed.objects, installNamespace),
    installNamespace,
    loadBalancerClass: lbClass ?? findLoadBalancerClass(listed.objects, installNamespace),
    controller: hasController ? "runs" : hasControllerPod || !canListPods ? "not-known" : "does-not-run",
    statuses: answers.map(({ status }) => status),
    silent,
    histories: responses.map(({ history }) => history),
    missingHistories: [
      ...answers.flatMap(({ daemon }) => (responses.some((response) => response.daemon === daemon) ? [] : daemon.name)),
      ...(hasControllerPod && !hasController && answers.length > 0 ? ["the controller"] : []),
    ],
    misplaced,
    nowMs: Date.now(),
    client,
    speakers,
    missing: canListPods ? found.missing : [],
    unread: [...listed.listErrors].flatMap(([resource, text]) =>
      isRelevant(resource, answers.length > 0) ? text : [],
    ),
    unreachable:
      answers.length > 0 ? undefined : ([...silent.values(), ...found.missing][0] ?? "no speaker is running"),
  })
}

/** Returns true if `troupe diagnose` should warn that it could not list this Kubernetes resource. */
const isRelevant = (resource: string, hasStatuses: boolean): boolean =>
  // The diagnosis works without ServiceCIDRs. It needs BGPSessionState objects only if no speaker has answered.
  resource !== "servicecidrs" && !(hasStatuses && resource === "bgpsessionstates")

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
