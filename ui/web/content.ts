import { UserError } from "../../common/user-error.ts"
import { speakerStatus } from "../../admin/connect/debug-client.ts"
import { diagnoseServices } from "../../admin/diagnose/diagnose-services.ts"
import { loadBalancerClassIn } from "../../admin/manifests/load-balancer-class.ts"
import { parseManifests } from "../../admin/manifests/parse.ts"
import { createExplainer } from "../../admin/planning/explain.ts"
import { plan } from "../../admin/planning/plan.ts"
import { type ClusterOptions, placeOf } from "../../admin/connect/cluster.ts"
import { describeSession, sessionsIn } from "../../admin/status/bgp.ts"
import type { Cluster } from "../../kubernetes/client/cluster.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { followCluster } from "../model/cluster.ts"
import type { Experiment, ViewModel } from "../model/view-model.ts"
import { startUpdates } from "./updates.ts"
import type { Content } from "./server.ts"
import type { ServiceScope } from "../../admin/connect/select-services.ts"

/** What one can break in a lab, and mend again. */
export interface Experiments {
  readonly list: () => readonly Experiment[]
  /** Gives a sentence that says what came of it. */
  readonly change: (wanted: Experiment) => Promise<string>
}

export interface ContentOptions extends ClusterOptions, ServiceScope {
  /** Where Troupe and its resources live. */
  readonly troupeNamespace: string
  readonly lbClass?: string
  readonly experiments?: Experiments
}

interface FollowedContent extends Content {
  readonly stop: () => Promise<void>
}

/** What the page shows of a cluster, kept up to date with the rights of whoever opened it. Nothing is written. */
export async function contentOf(cluster: Cluster, options: ContentOptions): Promise<FollowedContent> {
  const { troupeNamespace: home, lbClass, experiments, ...named } = options
  let explain: ReturnType<typeof createExplainer> | undefined
  const seen = followCluster(
    cluster,
    omitUndefined({ place: await placeOf(named), scope: options, home, lbClass }),
    () => {
      explain = undefined
      if (seen.complete()) updates.touch()
    },
  )
  const { objects, past } = seen
  const rules = () => ({
    installNamespace: home,
    loadBalancerClass: lbClass ?? loadBalancerClassIn(objects.values(), home),
  })
  const draw = (): ViewModel =>
    experiments === undefined ? seen.model() : { ...seen.model(), experiments: experiments.list() }
  const updates = startUpdates(draw)
  return {
    model: updates.after,
    past: past.about,
    modelAt: (atMs) => past.model(atMs, draw()),
    sessionHistories: past.sessions,
    fullInMs: () => past.fullInMs(draw()),
    explanation(service) {
      explain ??= createExplainer(objects, rules())
      return explain(service)
    },
    async diagnosis(service, client) {
      const asked = { ...named, namespace: undefined, troupeNamespace: home, lbClass, from: client || undefined }
      const [diagnosis] = await diagnoseServices(service, omitUndefined(asked))
      return diagnosis
    },
    async session(node, router) {
      const { daemons } = await seen.daemons()
      const speaker = daemons.find(({ name, component }) => name === node && component === "speaker")
      const status = speaker && (await speakerStatus(speaker.at))
      const view = status && sessionsIn(status).find(({ session }) => session.name === router)
      if (!view) throw new UserError(`the speaker on ${node} knows of no session with ${router}`)
      return describeSession(view, Date.now())
    },
    plan(text) {
      const { manifests, faults } = parseManifests([{ name: "the page", text }])
      return faults.length > 0 ? { errors: faults } : plan(objects, manifests, rules())
    },
    async experiment(wanted) {
      if (experiments === undefined) throw new UserError("only in a lab can things be broken")
      try {
        return await experiments.change(wanted)
      } finally {
        updates.touch()
      }
    },
    async stop() {
      updates.stop()
      await seen.stop()
    },
  }
}
