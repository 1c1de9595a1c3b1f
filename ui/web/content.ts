import { UserError } from "../../common/user-error.ts"
import { fetchSpeakerStatus } from "../../admin/connect/debug-client.ts"
import { diagnoseServices } from "../../admin/diagnose/diagnose-services.ts"
import { findLoadBalancerClass } from "../../admin/manifests/load-balancer-class.ts"
import { parseManifests } from "../../admin/manifests/parse.ts"
import { createServiceExplainer } from "../../admin/planning/explain.ts"
import { planManifestChanges } from "../../admin/planning/plan.ts"
import { type ClusterSelectionOptions, selectKubeconfigOrRunningTestLab } from "../../admin/connect/cluster.ts"
import { describeBgpSession, listSpeakerBgpSessions } from "../../admin/status/bgp.ts"
import type { ApiServerClient } from "../../kubernetes/client/cluster.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { watchClusterState } from "../model/cluster.ts"
import type { LabFaultInjectionAction, ClusterDashboardViewModel } from "../model/view-model.ts"
import { startDashboardUpdatePublisher } from "./updates.ts"
import type { DashboardApiHandlers } from "./server.ts"
import type { ServiceFilterOptions } from "../../admin/connect/select-services.ts"

/** Lists, injects and repairs faults in a lab, such as a killed speaker or a link that is down. */
export interface FaultInjector {
  readonly list: () => readonly LabFaultInjectionAction[]
  /** Injects or repairs a fault, and returns a description of the result. */
  readonly change: (wanted: LabFaultInjectionAction) => Promise<string>
}

/** Selects the cluster and the Services that the dashboard shows. `experiments` enables fault injection in a test cluster. */
export interface DashboardApiOptions extends ClusterSelectionOptions, ServiceFilterOptions {
  readonly troupeNamespace: string
  readonly lbClass?: string
  readonly experiments?: FaultInjector
}

interface RunningDashboardApi extends DashboardApiHandlers {
  readonly stop: () => Promise<void>
}

/** Starts watching a cluster, and returns the handlers for the dashboard's API requests. */
export async function startDashboardApi(
  cluster: ApiServerClient,
  options: DashboardApiOptions,
): Promise<RunningDashboardApi> {
  const { troupeNamespace: installNamespace, lbClass, experiments, ...clusterOptions } = options
  let explain: ReturnType<typeof createServiceExplainer> | undefined
  const followed = watchClusterState(
    cluster,
    omitUndefined({
      place: await selectKubeconfigOrRunningTestLab(clusterOptions),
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
  const buildModel = (): ClusterDashboardViewModel =>
    experiments === undefined ? followed.model() : { ...followed.model(), experiments: experiments.list() }
  const updates = startDashboardUpdatePublisher(buildModel)
  return {
    model: updates.after,
    past: past.getTimeline,
    modelAt: (atMs) => past.model(atMs, buildModel()),
    sessionHistories: past.sessions,
    fullInMs: () => past.fullInMs(buildModel()),
    explanation(service) {
      explain ??= createServiceExplainer(objects, getRules())
      return explain(service)
    },
    async diagnosis(service, client) {
      const request = {
        ...clusterOptions,
        namespace: undefined,
        troupeNamespace: installNamespace,
        lbClass,
        from: client || undefined,
      }
      const [diagnosis] = await diagnoseServices(service, omitUndefined(request))
      return diagnosis
    },
    async session(node, router) {
      const { daemons } = await followed.daemons()
      const speaker = daemons.find(({ name, component }) => name === node && component === "speaker")
      const status = speaker && (await fetchSpeakerStatus(speaker.at))
      const view = status && listSpeakerBgpSessions(status).find(({ session }) => session.name === router)
      if (!view) throw new UserError(`the speaker on ${node} reports no BGP session to ${router}`)
      return describeBgpSession(view, Date.now())
    },
    plan(text) {
      const { manifests, errors } = parseManifests([{ name: "the page", text }])
      return errors.length > 0 ? { errors } : planManifestChanges(objects, manifests, getRules())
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
