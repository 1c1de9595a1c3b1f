import type { ExecutionContext } from "ava"
import { writeFileSync } from "node:fs"
import path from "node:path"
import type { ApiClient } from "../../../../kubernetes/client/connection/api-client.ts"
import { type KubernetesClusterApi, createClusterApi } from "../../../../kubernetes/client/cluster-api.ts"
import { loadApiClient } from "../../../../kubernetes/client/connection/load.ts"
import { type EmbeddedApi, type KubeObject, startEmbeddedApi } from "../../../../lab/api-server/index.ts"
import { convertersByCrdName } from "../../../../kubernetes/resources/convert.ts"
import { crds } from "../../../../kubernetes/resources/definitions.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { accelerated, kubeconfig, memoryLog, temporaryDirectory } from "./fake-api.ts"
import { until } from "../../until.ts"

export const ours = "metallb-system"

/** Starts the embedded API server with the install namespace, the CRDs and two Troupe Pods, and creates clients for it. */
export async function embeddedCluster(t: ExecutionContext) {
  const server = await startEmbeddedApi({
    listen: [{}],
    definitions: crds,
    conversions: convertersByCrdName,
  })
  server.objects.put({ apiVersion: "v1", kind: "Namespace", metadata: { name: ours } })
  const pod = (name: string) =>
    server.objects.create({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, namespace: ours },
      spec: { containers: [{ name: "troupe", image: "troupe" }] },
    })
  const file = path.join(temporaryDirectory(), "config")
  writeFileSync(file, kubeconfig(server.url))
  const log = memoryLog()
  const time = accelerated(20)

  async function client(podName?: string): Promise<{ cluster: ApiClient; api: KubernetesClusterApi }> {
    const cluster = await loadApiClient({ kubeconfig: file, time })
    if (!cluster.ok) throw new Error(cluster.error)
    const api = createClusterApi(cluster.value, omitUndefined({ namespace: ours, log, time, podName }))
    closing.push(async () => {
      await api.stop()
      await cluster.value.close()
    })
    return { cluster: cluster.value, api }
  }

  const closing: (() => Promise<void>)[] = []
  t.teardown(async () => {
    await Promise.all(closing.map((close) => close()))
    await until(() => server.counts().watches === 0, "no watch open after stop")
    await server.close()
  })
  return { server, log, time, client, pod }
}

/** Sends one request to the API server, as a user would. */
export async function send(
  server: EmbeddedApi,
  method: string,
  at: string,
  body: unknown,
  type = "application/merge-patch+json",
): Promise<void> {
  const answer = await fetch(`${server.url}${at}`, {
    method,
    body: JSON.stringify(body),
    headers: { "content-type": type },
  })
  if (!answer.ok) throw new Error(`${method} ${at}: ${answer.status} ${await answer.text()}`)
}

export const customPath = (plural: string, name: string) =>
  `/apis/metallb.io/v1beta1/namespaces/${ours}/${plural}/${name}`

export function custom(server: EmbeddedApi, kind: string): readonly KubeObject[] {
  return server.objects.list("metallb.io/v1beta1", kind, ours)
}
