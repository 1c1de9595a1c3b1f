import fs from "node:fs"
import { parse } from "yaml"
import { type ClusterSelectionOptions, withClusterClient } from "../admin/connect/cluster.ts"
import { listRunningTestLabs } from "../admin/connect/local-labs.ts"
import { fetchServices, type ServiceFilterOptions, getServiceKey } from "../admin/connect/select-services.ts"
import type { CliResourceType } from "../admin/connect/target.ts"
import { findInstallNamespace } from "../admin/connect/troupe-namespace.ts"
import { listApiCollection } from "../admin/manifests/cluster.ts"
import { namespaceCollection, nodeCollection } from "../kubernetes/client/collections.ts"
import { getMetallbConfigApiCollections } from "../kubernetes/client/parse/configuration.ts"
import { asArray, getObjectAt, asString } from "../kubernetes/client/json.ts"
import { findKubeconfigOrInClusterConfig } from "../kubernetes/client/default-config.ts"

/** The kinds of names that shell completion can list. */
export type ShellCompletableArgumentType = CliResourceType | "namespace" | "context" | "lab"

/** Lists names for shell completion. Returns none on any error. Leaves out names that a shell would expand. */
export async function fetchShellCompletionNames(
  kind: ShellCompletableArgumentType,
  options: ClusterSelectionOptions & ServiceFilterOptions,
): Promise<readonly string[]> {
  const names = await readNames(kind, options).catch(() => [])
  return names.filter((name) => /^[\w.:/@-]+$/.test(name))
}

async function readNames(
  kind: ShellCompletableArgumentType,
  options: ClusterSelectionOptions & ServiceFilterOptions,
): Promise<readonly string[]> {
  if (kind === "lab") return listRunningTestLabs()
  if (kind === "context") return listContextNames(options)
  return withClusterClient(options, async (cluster) => {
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
        ? getMetallbConfigApiCollections(await findInstallNamespace(options))[`${kind}s`]
        : { node: nodeCollection, namespace: namespaceCollection }[kind]
    const listed = await listApiCollection(cluster, collection)
    return "failure" in listed ? [] : listed.objects.map((object) => asString(getObjectAt(object, "metadata")["name"]))
  })
}

function listContextNames({ kubeconfig }: ClusterSelectionOptions): readonly string[] {
  const files = kubeconfig === undefined ? findKubeconfigOrInClusterConfig() : [kubeconfig]
  if (files === undefined || files === "in-cluster") return []
  return files
    .flatMap((file) => asArray(getObjectAt(parse(fs.readFileSync(file, "utf8")))["contexts"]))
    .map((context) => asString(getObjectAt(context)["name"]))
}
