import { runChaos } from "../command/admin/chaos/run.ts"
import { formatChaos, formatKill, judgeChaos } from "../command/admin/chaos/verdict.ts"
import { withCluster } from "../command/admin/connect/cluster.ts"
import { findDaemons } from "../command/admin/connect/daemons.ts"
import * as actions from "./actions.ts"
import type { TestLab } from "./lab.ts"
import { trafficInNamespace } from "../command/admin/chaos/namespace.ts"
import { simulatedTraffic } from "./simulated/traffic.ts"

/**
 * Runs `troupe chaos` for 30 s against a dual-stack Service in layer 2 and, with a router, one in BGP. Returns its exit code.
 * @throws {UserError} if the Services do not start to work.
 */
export async function runLabChaos(
  lab: TestLab,
  seed: number,
  report: (line: string) => void,
  stopped: AbortSignal,
): Promise<number> {
  const { name, nodes, client } = lab.layout
  await actions.applyConfiguration(lab)
  await actions.waitForConvergence(lab)

  const web = await actions.addDualStackService(lab, "web")
  const ips = [web.ipv4, web.ipv6]
  if (lab.hasRouter) {
    const { ipv4, ipv6 } = await actions.addDualStackService(lab, "shop", "routed")
    const names = nodes.map((node) => node.name)
    for (const prefix of [`${ipv4}/32`, `${ipv6}/128`]) await actions.waitForEcmpRoute(lab, prefix, names)
    ips.push(ipv4, ipv6)
  }
  for (const ip of ips) await actions.waitForHttpResponse(lab, ip)

  report(`Killing actors for 30s with --seed ${seed}`)
  const run = await withCluster({ lab: name }, async (cluster) =>
    runChaos({
      cluster,
      daemons: (await findDaemons(cluster, { lab: name }, {})).daemons,
      targets: ips.map((ip) => ({ ip, port: 80 })),
      startTraffic:
        lab.network.kind === "real" ? trafficInNamespace(client.namespace) : simulatedTraffic(lab.network.client),
      seed,
      durationMs: 30_000,
      intervalMs: 500,
      scope: "all",
      onKill: (kill, startMs) => report(formatKill(kill, startMs)),
      stopped,
    }),
  )

  const verdict = judgeChaos(run)
  report(`\n${formatChaos(run, verdict)}`)
  return verdict.exitCode
}
