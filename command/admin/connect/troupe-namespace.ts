import { UserError } from "../../../common/user-error.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { daemonSetCollection, podCollection } from "../../../kubernetes/client/connection/collections.ts"
import { type CollectionListing, listCollection } from "../manifests/cluster.ts"
import { type ClusterOptions, withCluster } from "./cluster.ts"
import { selectDaemonPods } from "./pods.ts"
import { type ApiObject, getPodTemplate } from "../../../kubernetes/objects.ts"
import { getNamespace } from "../../../kubernetes/client/connection/metadata.ts"

/** The namespace in which Troupe is installed by default. It is the same as MetalLB's. */
export const defaultInstallNamespace = "metallb-system"

const timeoutMs = 10_000

/**
 * Returns the namespace in which Troupe is installed, or `fallback` if no speaker is found.
 * @throws {UserError} if there are several installations and the kubeconfig's context selects none of them.
 */
export async function findInstallNamespace(
  options: ClusterOptions & { readonly troupeNamespace?: string },
  fallback = defaultInstallNamespace,
): Promise<string> {
  if (options.troupeNamespace !== undefined) return options.troupeNamespace
  const found = await withCluster(options, listSpeakerNamespaces).catch((error: unknown) => {
    // Ignore an unreachable cluster here. The caller reports that error.
    if (error instanceof UserError) return []
    throw error
  })
  if (found.length > 1)
    throw new UserError(`Speakers run in several namespaces: ${found.join(", ")}. Select one with --troupe-namespace.`)
  if (found[0] !== undefined || fallback === defaultInstallNamespace) return found[0] ?? fallback
  // The search above can miss speakers: a local test cluster has no DaemonSets, and the user may not be allowed to list them.
  // As a last resort, look for speaker Pods in Troupe's default namespace.
  const listed = await withCluster(options, (cluster) =>
    listCollection(cluster, podCollection(defaultInstallNamespace)),
  )
  return "objects" in listed && listed.objects.some(runsSpeaker) ? defaultInstallNamespace : fallback
}

async function listSpeakerNamespaces(cluster: ApiClient): Promise<readonly string[]> {
  const { namespace: current } = cluster
  const signal = AbortSignal.timeout(timeoutMs)
  const limited: Pick<ApiClient, "request"> = { request: (request) => cluster.request({ ...request, signal }) }
  let listed: CollectionListing<"DaemonSet" | "Pod"> = await listCollection(limited, daemonSetCollection)
  // A user without cluster-wide RBAC permissions may still be allowed to read the namespace of the kubeconfig context.
  if ("failure" in listed && current !== undefined) listed = await listCollection(limited, podCollection(current))
  if ("failure" in listed) return []
  const all = listed.objects.filter(runsSpeaker).map(getNamespace)
  return current !== undefined && all.includes(current) ? [current] : [...new Set(all)].sort()
}

const runsSpeaker = (object: ApiObject): boolean =>
  selectDaemonPods([getPodTemplate(object)])[0]?.component === "speaker"
