// Measures the API server load of 1,000 new Services with the frr-k8s backend: the number of FRRConfiguration writes, the
// object's size, and the delay from the last Service to the complete object.
//
//     node bin/with-node.mjs test/bench/frr-k8s-writes.ts [--services 1000] [--seconds 0,2,10]
//
// `--seconds` is the period over which the Services get their addresses, each in a separate change. It uses the embedded API
// server and no FRR.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import { buildFrrConfiguration } from "../../actors/frr/neighbors.ts"
import { startEmbeddedApi } from "../../command/lab/api-server/index.ts"
import { createClusterApi } from "../../kubernetes/client/cluster-api.ts"
import { loadApiClient } from "../../kubernetes/client/connection/load.ts"
import { frrK8sDefinitions } from "../support/frr/kinds.ts"
import { kubeconfig, memoryLog } from "../support/kubernetes/client/fake-api.ts"
import { until } from "../support/until.ts"
import { prefixes } from "./bgp/prefixes.ts"
import { routerPeer } from "./bgp/router-peer.ts"
import { describeMachine, printTable } from "./bgp/statistics.ts"
import { parseBenchOptions } from "./support/arguments.ts"

const { services, seconds } = parseBenchOptions({ services: 1000, seconds: [0, 2, 10] })
const all = prefixes(services)
const namespace = "metallb-system"

async function measure(arriveSeconds: number): Promise<readonly string[]> {
  const server = await startEmbeddedApi({ listen: [{}], definitions: frrK8sDefinitions })
  server.objects.put({ apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } })
  const directory = mkdtempSync(path.join(tmpdir(), "troupe-bench-"))
  const file = path.join(directory, "kubeconfig")
  writeFileSync(file, kubeconfig(server.url))
  const cluster = await loadApiClient({ kubeconfig: file })
  if (!cluster.ok) throw new Error(cluster.error)
  const api = createClusterApi(cluster.value, { namespace, log: memoryLog() })
  const host = api.frrK8s({ namespace, nodeName: "node-a" })
  const object = () => JSON.stringify(server.objects.list("frrk8s.metallb.io/v1beta1", "FRRConfiguration", namespace))
  const fromMs = performance.now()
  for (let known = 1; known <= services; known++) {
    const waitMs = fromMs + (known / services) * arriveSeconds * 1000 - performance.now()
    if (waitMs > 1) await sleep(waitMs)
    host.desire(buildFrrConfiguration([routerPeer(all.slice(0, known))]).configuration)
  }
  const lastMs = performance.now()
  await until(() => object().includes(all.at(-1) ?? ""), "the last Service is in the object")
  const afterMs = performance.now() - lastMs
  const writes = () =>
    cluster.value
      .counters()
      .filter(({ resource, verb }) => resource === "frrconfigurations" && (verb === "create" || verb === "update"))
      .reduce((sum, { count }) => sum + count, 0)
  await until(() => writes() > 0, "the last write is answered")
  const kib = object().length / 1024
  await api.stop()
  await cluster.value.close()
  await server.close()
  rmSync(directory, { recursive: true })
  return [`${arriveSeconds} s`, String(writes()), kib.toFixed(0), afterMs.toFixed(0)]
}

const rows: (readonly string[])[] = []
for (const one of seconds) rows.push(await measure(one))
console.log(`${services} Services, ${describeMachine()}\n`)
printTable(["they arrive within", "writes", "object, KiB", "all are in it after, ms"], rows)
process.exit()
