import { UserError } from "../../../common/user-error.ts"
import { fetchSpeakerStatus } from "../../admin/connect/debug-client.ts"
import { diagnoseServices } from "../../admin/diagnose/diagnose-services.ts"
import { findLoadBalancerClass } from "../../admin/manifests/load-balancer-class.ts"
import { readInput } from "../../admin/manifests/input.ts"
import { createExplainer } from "../../admin/planning/explain.ts"
import { planInput } from "../../admin/planning/plan-input.ts"
import { readPlanObjects } from "../../admin/planning/read-objects.ts"
import { describePlan } from "../../admin/planning/text.ts"
import { type ClusterOptions, selectCluster } from "../../admin/connect/cluster.ts"
import { describeSession, listSessionViews } from "../../admin/status/bgp.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { type WatchedCluster, watchCluster } from "../model/cluster.ts"
import type { InjectableFault, ViewModel } from "../model/view-model.ts"
import { startViewModelUpdates } from "./updates.ts"
import type { DashboardContent } from "./server.ts"
import type { ServiceScope } from "../../admin/connect/select-services.ts"
import { SparedPorts } from "../../admin/diagnose/spared-ports.ts"

/** Lists, injects and repairs faults in a lab, such as a killed speaker or a link that is down. */
export interface FaultInjector {
  readonly list: () => readonly InjectableFault[]
  /** Injects or repairs a fault, and returns a description of the result. */
  readonly change: (wanted: InjectableFault) => Promise<string>
}

/** Selects the cluster and the Services that the dashboard shows. `experiments` enables fault injection in a test cluster. */
export interface DashboardContentOptions extends ClusterOptions, ServiceScope {
  readonly troupeNamespace: string
  readonly lbClass?: string
  readonly experiments?: FaultInjector
}

interface FollowedContent extends DashboardContent {
  readonly stop: () => Promise<void>
}

/** Starts watching a cluster, and returns the handlers for the dashboard's API requests. */
export async function startDashboardContent(
  cluster: ApiClient,
  options: DashboardContentOptions,
): Promise<FollowedContent> {
  const { troupeNamespace: installNamespace, lbClass, experiments, ...clusterOptions } = options
  let explain: ReturnType<typeof createExplainer> | undefined
  const followed = watchCluster(
    cluster,
    omitUndefined({
      place: await selectCluster(clusterOptions),
      scope: options,
      installNamespace,
      lbClass,
    }),
    () => {
      explain = undefined
      if (followed.isComplete()) updates.touch()
    },
  )
  const { objects, past } = followed

  const getRules = () => ({
    installNamespace,
    loadBalancerClass: lbClass ?? findLoadBalancerClass(objects.values(), installNamespace),
  })
  const buildModel = (): ViewModel => ({
    ...followed.model(),
    revision: followed.revision(),
    ...(experiments && { experiments: experiments.list() }),
  })
  const spared = new SparedPorts()
  const updates = startViewModelUpdates(buildModel)

  return {
    model: updates.after,
    past: (search, isExact, atMs) =>
      past.getTimeline(search, isExact, atMs, search === "" || isExact ? undefined : buildModel()),
    modelAt: (atMs) => past.model(atMs, buildModel()),
    sessionHistories: past.sessions,
    fullInMs: () => past.fullInMs(buildModel()),

    explanation(service) {
      explain ??= createExplainer(objects, getRules())
      return explain(service)
    },

    async diagnosis(service, client) {
      const request = {
        ...clusterOptions,
        namespace: undefined,
        troupeNamespace: installNamespace,
        lbClass,
        from: client || undefined,
        spared,
      }
      return (await diagnoseServices(service, omitUndefined(request))).diagnoses[0]
    },

    session: (node, router) => fetchSession(followed, node, router),

    async plan(sources, assumeTroupeNamespace) {
      const revision = followed.revision()
      const input = readInput(sources)
      const errors = [...input.errors, ...input.unchecked]
      if (errors.length > 0) return { errors }
      if (input.manifests.length === 0) throw new UserError("No Kubernetes objects found.")
      const present = await readPlanObjects(cluster, installNamespace, input.manifests)
      const plan = await planInput(input, present, { installNamespace, assumeTroupeNamespace, lbClass, cluster })
      return { ...plan, text: describePlan(plan), revision }
    },

    async experiment(wanted) {
      if (experiments === undefined)
        throw new UserError("Faults can be injected only in the test lab that `troupe lab` starts.")
      try {
        return await experiments.change(wanted)
      } finally {
        updates.touch()
      }
    },

    async stop() {
      updates.stop()
      await followed.stop()
    },
  }
}

async function fetchSession(followed: WatchedCluster, node: string, router: string) {
  const { daemons } = await followed.daemons()
  const speaker = daemons.find(({ name, component }) => name === node && component === "speaker")
  const status = speaker && (await fetchSpeakerStatus(speaker.at))
  const view = status && listSessionViews(status).find(({ session }) => session.name === router)
  if (!view) throw new UserError(`the speaker on ${node} reports no BGP session to ${router}`)
  return describeSession(view, Date.now())
}
