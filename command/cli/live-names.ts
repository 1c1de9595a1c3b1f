import { type ClusterOptions, withCluster } from "../admin/connect/cluster.ts"
import { listRunningLabs } from "../admin/connect/local-labs.ts"
import { fetchServices, type ServiceScope, getServiceKey } from "../admin/connect/select-services.ts"
import type { ResourceType } from "../admin/connect/target.ts"
import { findInstallNamespace } from "../admin/connect/troupe-namespace.ts"
import { listCollection } from "../admin/manifests/cluster.ts"
import {
  addressSourceCollection,
  namespaceCollection,
  nodeCollection,
} from "../../kubernetes/client/connection/collections.ts"
import { configurationCollections } from "../../kubernetes/client/watch/parse/configuration.ts"
import { findDefaultKubeconfig } from "../../kubernetes/client/connection/default-config.ts"
import { readKubeconfig } from "../../kubernetes/client/connection/kubeconfig/files.ts"
import { getName } from "../../kubernetes/client/connection/metadata.ts"

/** The kinds of names that shell completion can list. */
export type CompletionNameKind = ResourceType | "namespace" | "context" | "lab"

/** Lists names for shell completion. Returns none on any error. Leaves out names that a shell would expand. */
export async function fetchCompletionNames(
  kind: CompletionNameKind,
  options: ClusterOptions & ServiceScope,
): Promise<readonly string[]> {
  const names = await readNames(kind, options).catch(() => [])
  return names.filter((name) => /^[\w.:/@-]+$/.test(name))
}

async function readNames(kind: CompletionNameKind, options: ClusterOptions & ServiceScope): Promise<readonly string[]> {
  if (kind === "lab") return listRunningLabs()
  if (kind === "context") return listContextNames(options)
  return withCluster(options, async (cluster) => {
    if (kind === "service") {
      const current = options.namespace ?? cluster.namespace ?? "default"
      const found = await fetchServices(cluster, undefined, options).catch(() =>
        fetchServices(cluster, undefined, { namespace: current }),
      )
      return found
        .map(getServiceKey)
        .map((key) => (key.startsWith(`${current}/`) ? key.slice(current.length + 1) : key))
    }

    const collection =
      kind === "pool" || kind === "peer"
        ? configurationCollections(await findInstallNamespace(options))[`${kind}s`]
        : kind === "source"
          ? addressSourceCollection(await findInstallNamespace(options))
          : { node: nodeCollection, namespace: namespaceCollection }[kind]
    const listed = await listCollection(cluster, collection)
    return "failure" in listed ? [] : listed.objects.map(getName)
  })
}

function listContextNames({ kubeconfig }: ClusterOptions): readonly string[] {
  const files = kubeconfig === undefined ? findDefaultKubeconfig() : [kubeconfig]
  if (files === undefined || files === "in-cluster") return []
  const config = readKubeconfig(files)
  return config.ok ? config.value.contexts.map(({ name }) => name) : []
}
