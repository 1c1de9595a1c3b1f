import { readFile } from "node:fs/promises"
import { setTimeout as sleep } from "node:timers/promises"
import type { Log } from "../../common/log.ts"
import type { FrrHost } from "../../config/frr-host.ts"
import type { ApiClient } from "../../kubernetes/client/connection/api-client.ts"
import { frrK8sCollections } from "../../kubernetes/client/connection/collections.ts"
import { asNumber, asObjectArray, getObjectAt } from "../../kubernetes/client/connection/json.ts"

/** frr-k8s reloads FRR three seconds after a change. The limit is below the time that readiness waits for sessions. */
const maxWaitMs = 20_000
const pollMs = 200

/**
 * Deletes the FRRConfiguration that the frr-k8s backend left behind, and resolves when FRR has closed its sessions. Until then,
 * a router with graceful restart would take each connection of one backend for a restart of the other, and the session would
 * flap. frr-k8s reports its sessions only every two minutes, so this watches the node's connections.
 */
export async function takeOverFromFrrK8s(
  cluster: Pick<ApiClient, "request">,
  host: FrrHost,
  { namespace, nodeName }: { readonly namespace: string; readonly nodeName: string },
  log: Log,
): Promise<void> {
  const { path, resource } = frrK8sCollections.configurations(namespace)
  const read = () => cluster.request({ verb: "get", path: `${path}/metallb-${nodeName}`, resource })
  let found = await read()
  while (!found.ok && !(found.error.kind === "refused" && [403, 404].includes(found.error.status)))
    found = await sleep(1_000, undefined, { ref: false }).then(read)
  const ports = asObjectArray(found.ok ? getObjectAt(found.value, "spec", "bgp")["routers"] : [])
    .flatMap(({ neighbors }) => asObjectArray(neighbors))
    .map(({ port }) => asNumber(port) || 179)
  const before = ports.length === 0 ? new Set() : await listConnections(ports)
  host.desire(undefined)
  if (before.size === 0) return
  log.info("waiting for frr-k8s to close its BGP sessions", { op: "startup" })
  // One reload ends all of FRR's sessions. The other connections may be those of a CNI.
  for (const untilMs = performance.now() + maxWaitMs; performance.now() < untilMs; ) {
    await sleep(pollMs, undefined, { ref: false })
    if (!before.isSubsetOf(await listConnections(ports))) return
  }
  log.warn(`frr-k8s has closed no BGP session within ${maxWaitMs / 1000} s, so this speaker connects anyway`, {
    op: "startup",
  })
}

/** Lists the established TCP connections to these remote ports (proc_net_tcp in the kernel's documentation). */
async function listConnections(ports: readonly number[]): Promise<ReadonlySet<string>> {
  const tables = await Promise.all(["tcp", "tcp6"].map((name) => readFile(`/proc/net/${name}`, "utf8").catch(() => "")))
  const rows = tables.join("").matchAll(/: \w+:\w+ \w+:(\w+) 01 /g)
  return new Set(rows.flatMap(([ends, port = ""]) => (ports.includes(Number.parseInt(port, 16)) ? [ends] : [])))
}
