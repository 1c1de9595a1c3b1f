import { getObjectAt } from "../../../common/json.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { formatFileError } from "../manifests/input.ts"
import { findLoadBalancerClass } from "../manifests/load-balancer-class.ts"
import type { Manifest, ParsedManifests } from "../manifests/parse.ts"
import { dryRunAll } from "./dry-run.ts"
import { type Plan, planChanges } from "./plan.ts"
import type { PlanObjects } from "./read-objects.ts"

export interface PlanInputOptions {
  readonly installNamespace: string
  /** The namespace for objects that name none. Default: that of `present`. */
  readonly namespace?: string | undefined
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
  const manifests = input.manifests.map((manifest) => withNamespace(manifest, namespace))
  const plan = planChanges(present.objects, manifests, {
    installNamespace,
    loadBalancerClass: lbClass ?? findLoadBalancerClass(present.objects.values(), installNamespace),
    hasSecrets: present.hasSecrets,
    prune,
    dryRuns: cluster ? await dryRunAll(cluster, manifests, { namespace, installNamespace }) : new Map(),
  })
  return { ...plan, notes: [...present.warnings, ...input.warnings.map(formatFileError), ...plan.notes] }
}

function withNamespace(manifest: Manifest, namespace: string): Manifest {
  const { object } = manifest
  if (object["kind"] !== "Service" && object["kind"] !== "EndpointSlice") return manifest
  const metadata = getObjectAt(object, "metadata")
  return {
    ...manifest,
    object: {
      ...object,
      metadata: { ...metadata, namespace: (metadata["namespace"] ?? "") === "" ? namespace : metadata["namespace"] },
    },
  }
}
