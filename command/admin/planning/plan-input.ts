import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { withNamespace } from "../manifests/default-namespace.ts"
import { formatFileError } from "../manifests/input.ts"
import { findLoadBalancerClass } from "../manifests/load-balancer-class.ts"
import { nameQuotedLookalike, withHint } from "../manifests/lookalikes.ts"
import { formatObjectId, getObjectId } from "../manifests/objects.ts"
import type { Manifest, ParsedManifests } from "../manifests/parse.ts"
import { checkHasWebhook } from "./admission.ts"
import type { PlanError } from "./apply-all.ts"
import { dryRunAll } from "./dry-run.ts"
import { type Plan, planChanges } from "./plan.ts"
import type { PlanObjects } from "./read-objects.ts"

export interface PlanInputOptions {
  readonly installNamespace: string
  /** The namespace for objects that name none. Default: that of `present`. */
  readonly namespace?: string | undefined
  readonly assumeTroupeNamespace?: boolean
  readonly lbClass?: string | undefined
  readonly prune?: boolean
  /** Absent if the present objects come from files. */
  readonly cluster?: ApiClient
}

/** Plans the user's input, with the API server's dry runs if there is one. The command and the dashboard both call this. */
export async function planInput(
  input: ParsedManifests,
  present: PlanObjects,
  options: PlanInputOptions,
): Promise<Plan> {
  const { installNamespace, namespace = present.namespace, lbClass, prune = false, cluster } = options
  const manifests = input.manifests.map((manifest) => withNamespace(manifest, { ...options, namespace }))
  const plan = planChanges(present.objects, manifests, {
    installNamespace,
    loadBalancerClass: lbClass ?? findLoadBalancerClass(present.objects.values(), installNamespace),
    hasSecrets: present.hasSecrets,
    prune,
    hasWebhook: cluster === undefined || (await checkHasWebhook(cluster)),
    dryRuns: cluster ? await dryRunAll(cluster, manifests, { namespace, installNamespace }) : new Map(),
  })
  const services = plan.services.map((change) => {
    const hint = change.pending && nameQuotedLookalike(change.addresses.reasons.join())
    return hint ? { ...change, notes: [...change.notes, hint] } : change
  })
  return {
    ...plan,
    errors: explainErrors(plan.errors, manifests, installNamespace),
    services,
    notes: [...present.warnings, ...input.warnings.map(formatFileError), ...plan.notes],
  }
}

/** Names a pasted character that may have caused an error. */
function explainErrors(errors: readonly PlanError[], manifests: readonly Manifest[], installNamespace: string) {
  const sources = new Map(manifests.map((one) => [formatObjectId(getObjectId(one.object, installNamespace)), one]))
  return errors.map((error) => {
    const source = sources.get(error.object)
    const hint = source?.findLookalike?.(source.findLine(error.field ?? "")) ?? nameQuotedLookalike(error.text)
    return { ...error, text: withHint(error.text, hint) }
  })
}
