import type { SpeakerStatus } from "../../actors/announcer/messages.ts"
import type { Cluster } from "../../kubernetes/client/cluster.ts"
import type { Collection } from "../../kubernetes/client/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Ip } from "../../protocols/ip.ts"
import { ourPods } from "../connect/pods.ts"
import { UserError } from "../../common/user-error.ts"
import { actorTree, speakerStatus } from "../connect/debug-client.ts"
import { listObjects } from "../manifests/cluster.ts"
import { loadBalancerClassIn } from "../manifests/load-balancer-class.ts"
import { objectSet } from "../manifests/objects.ts"
import { saidCollections } from "../manifests/said.ts"
import type { Place } from "../connect/cluster.ts"
import { type Daemon, daemonsIn, type Found } from "../connect/daemons.ts"
import type { Gathered } from "./knowledge.ts"

/** Whatever the size of the cluster: each is a connection of its own through the API server. */
const mostSpeakers = 8

/** Announcements that began. */
const assignments: Collection = {
  path: "/api/v1/events",
  resource: "events",
  kind: "Event",
  apiVersion: "v1",
  fieldSelector: "reason=nodeAssigned",
}

export interface GatheredCluster extends Gathered {
  /** Where a Service is looked for when nobody says where. */
  readonly namespace: string
  readonly speakers: readonly Daemon[]
  /** What could not be read, each a sentence. */
  readonly unread: readonly string[]
  /** Why no speaker can be asked: the end of a sentence. Absent: they can. */
  readonly unreachable?: string
}

/** One round of lists, and the speakers' own word beside it. */
export async function gather(
  cluster: Cluster,
  place: Place,
  home: string,
  lbClass: string | undefined,
  client: Ip | undefined,
  keyIn?: (namespace: string) => string,
): Promise<GatheredCluster> {
  const [listed, found] = await Promise.all([
    listObjects(cluster, home, "everything", [...saidCollections(home), assignments]),
    daemonsIn(cluster, place, { troupeNamespace: home }).catch(none),
  ])
  const speakers = found.daemons.filter(({ component }) => component === "speaker")
  const [answers, controller] = await Promise.all([
    Promise.all(speakers.slice(0, mostSpeakers).map((speaker) => ask(speaker, keyIn?.(listed.namespace)))),
    controllerState(found, listed.objects),
  ])
  const statuses = answers.flatMap((answer) => ("status" in answer ? [answer.status] : []))
  const silent = answers.flatMap((answer) => ("failure" in answer ? [[answer.node, answer.failure] as const] : []))
  const [first] = silent
  return omitUndefined({
    objects: objectSet(listed.objects, home),
    namespace: listed.namespace,
    home,
    loadBalancerClass: lbClass ?? loadBalancerClassIn(listed.objects, home),
    controller,
    statuses,
    silent: new Map(silent),
    nowMs: Date.now(),
    client,
    speakers,
    unread: listed.warnings.filter((text) => matters(text, statuses.length > 0)),
    ...(statuses.length === 0 && { unreachable: first?.[1] ?? "no speaker runs" }),
  })
}

/** Nothing here depends on ServiceCIDRs. Speakers that were asked have said how their sessions stand. */
const matters = (warning: string, speakersAsked: boolean): boolean =>
  !warning.startsWith("cannot list servicecidrs") &&
  !(speakersAsked && warning.startsWith("cannot list bgpsessionstates"))

/** Objects alone say a good deal. */
function none(thrown: unknown): Found {
  if (!(thrown instanceof UserError)) throw thrown
  return { daemons: [], missing: [thrown.message] }
}

type Answer = { readonly status: SpeakerStatus } | { readonly node: string; readonly failure: string }

async function ask({ name, at }: Daemon, service: string | undefined): Promise<Answer> {
  try {
    const status = await speakerStatus(at, service === undefined ? { services: "all" } : { service })
    return status === null ? { node: name, failure: `the speaker of ${name} does not answer in time` } : { status }
  } catch (thrown) {
    if (!(thrown instanceof UserError)) throw thrown
    return { node: name, failure: thrown.message }
  }
}

/** In a lab it is a process, in a cluster a Pod. */
async function controllerState({ daemons, lab }: Found, objects: Parameters<typeof ourPods>[0]) {
  const controllers = daemons.filter(({ component }) => component === "controller")
  if (lab === undefined) {
    const pods = ourPods(objects.filter(({ kind }) => kind === "Pod"))
    return pods.some(({ component, running }) => component === "controller" && running) ? "runs" : "does-not-run"
  }
  const [controller] = controllers
  if (controller === undefined) return "does-not-run"
  return actorTree(controller.at).then(
    () => "runs" as const,
    () => "does-not-run" as const,
  )
}
