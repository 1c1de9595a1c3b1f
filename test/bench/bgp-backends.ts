// Measures the time from the speaker's decision on a new Service to its route at the router, for each BGP backend. Needs root,
// BIRD, FRR, frr-pythontools and Go:
//
//     node test/bench/bgp-backends.ts [--rounds 8] [--services 1] [--only native,frr,frr-k8s]
//
// The native session, the FRR sidecar and frr-k8s each peer with BIRD, which is polled every few milliseconds. The new address
// sorts in the middle of the others. `fewest routes` is the minimum number of other Services' routes at the router during a
// change. frr-k8s runs unmodified, so it waits 3 s before a reload.
import { spawn } from "node:child_process"
import { writeFileSync } from "node:fs"
import { text } from "node:stream/consumers"
import { setTimeout as sleep } from "node:timers/promises"
import { fileURLToPath } from "node:url"
import { buildFrrConfiguration } from "../../actors/frr/neighbors.ts"
import type { DesiredBgpPeer } from "../../actors/session/messages.ts"
import { startEmbeddedApi } from "../../lab/api-server/index.ts"
import { createClusterApi } from "../../kubernetes/client/cluster-api.ts"
import { loadApiClient } from "../../kubernetes/client/connection/load.ts"
import { toFrrConfigurationSpec } from "../../protocols/frr/object.ts"
import { renderFrrConf } from "../../protocols/frr/text.ts"
import { startFrrSidecar } from "../support/frr/sidecar.ts"
import { namespace, nodeName, startFrrK8s } from "../support/frr/frr-k8s/start.ts"
import { frrAndRouter, routesAt, type Site } from "../support/frr/network.ts"
import { kubeconfig, memoryLog } from "../support/kubernetes/client/fake-api.ts"
import { frrSidecar, unmet } from "../support/prerequisites.ts"
import { startSpeaker } from "../support/session/system.ts"
import { until } from "../support/until.ts"
import { prefixes } from "./bgp/prefixes.ts"
import { routerPeer } from "./bgp/router-peer.ts"
import { describeMachine, printTable, formatMedianAndRange } from "./bgp/statistics.ts"
import { parseBenchOptions } from "./support/arguments.ts"

const options = parseBenchOptions({ rounds: 8, services: 1, only: ["native", "frr", "frr-k8s"], inside: "", who: "" })
const all = prefixes(options.services + 1)
const one = all[options.services >> 1] ?? ""
const others = all.filter((prefix) => prefix !== one)

interface Backend {
  readonly name: string
  readonly want: (peer: DesiredBgpPeer) => void
  readonly stop: () => Promise<void>
}

function native(): Backend {
  const speaker = startSpeaker({ thread: true })
  return { name: "Troupe's own session", want: (one) => speaker.want(one), stop: () => speaker.system.stop() }
}

async function startBackend(site: Site): Promise<Backend> {
  const { host, stop } = await startFrrSidecar(site)
  host.extras("")
  return {
    name: "FRR beside the speaker",
    want: (one) => host.desire(buildFrrConfiguration([one]).configuration),
    stop,
  }
}

async function frrK8s(site: Site): Promise<Backend> {
  const server = await startEmbeddedApi({ listen: [{}], definitions: [] })
  const file = `${site.shared}/kubeconfig`
  writeFileSync(file, kubeconfig(server.url))
  const { stop } = await startFrrK8s(site, file, "as-shipped")
  const cluster = await loadApiClient({ kubeconfig: file })
  if (!cluster.ok) throw new Error(cluster.error)
  const api = createClusterApi(cluster.value, { namespace, log: memoryLog() })
  const host = api.frrK8s({ namespace, nodeName })
  return {
    name: "frr-k8s",
    want: (one) => host.desire(buildFrrConfiguration([one]).configuration),
    async stop() {
      await api.stop()
      await cluster.value.close()
      await stop()
      await server.close()
    },
  }
}

async function measure(site: Site, { name, want, stop }: Backend): Promise<readonly string[]> {
  const { rounds } = options
  const addedMs: number[] = []
  const removedMs: number[] = []
  let minCount = others.length
  /** Returns true if the router has the route. */
  const has = (prefix: string): boolean => {
    const there = routesAt(site)
    minCount = Math.min(minCount, there.length - Number(there.includes(one)))
    return there.includes(prefix)
  }

  const beganMs = performance.now()
  want(routerPeer(others))
  await until(() => routesAt(site).length === others.length, `${name}: the first routes`, 300_000)
  const firstMs = performance.now() - beganMs

  for (let round = 0; round < rounds; round++) {
    await sleep(500)
    let fromMs = performance.now()
    want(routerPeer(all))
    await until(() => has(one), "one more", 120_000)
    addedMs.push(performance.now() - fromMs)

    await sleep(500)
    fromMs = performance.now()
    want(routerPeer(others))
    await until(() => !has(one), "and gone", 120_000)
    removedMs.push(performance.now() - fromMs)
  }

  await stop()
  return [
    name,
    firstMs.toFixed(0),
    formatMedianAndRange(addedMs, 0),
    formatMedianAndRange(removedMs, 0),
    String(minCount),
  ]
}

const backends = { native: async () => native(), frr: startBackend, "frr-k8s": frrK8s }

/** Gives each backend a new router and FRR, because FRR takes minutes to remove a thousand routes. */
async function measureApart(backendName: keyof typeof backends): Promise<readonly string[]> {
  const endings: (() => Promise<void>)[] = []
  try {
    const site = await frrAndRouter((end) => endings.push(end))
    const again = [fileURLToPath(import.meta.url), ...process.argv.slice(2), "--who", backendName, "--inside"]
    const args = ["netns", "exec", site.node, process.execPath, ...again, JSON.stringify(site)]
    const child = spawn("ip", args, { stdio: ["ignore", "pipe", "inherit"] })
    return JSON.parse(await text(child.stdout)) as readonly string[]
  } finally {
    for (const end of endings) await end()
  }
}

if (options.inside !== "") {
  const site = JSON.parse(options.inside) as Site
  const backend = await backends[options.who as keyof typeof backends](site)
  console.log(JSON.stringify(await measure(site, backend)))
} else if (unmet(frrSidecar) !== undefined) throw new Error(unmet(frrSidecar))
else {
  const { services, rounds, only } = options
  const rows: (readonly string[])[] = []
  for (const backendName of only) rows.push(await measureApart(backendName as keyof typeof backends))
  console.log(`${rounds} rounds, ${describeMachine()}\n`)
  printTable(["BGP backend", `first ${services}, ms`, "one more, ms", "one less, ms", "fewest routes"], rows)
  const { configuration } = buildFrrConfiguration([routerPeer(others)])
  const kib = (content: string) => (content.length / 1024).toFixed(1)
  console.log(`
frr.conf: ${kib(renderFrrConf(configuration, { hostname: "node", logLevel: "error" }))} KiB
FRRConfiguration: ${kib(JSON.stringify(toFrrConfigurationSpec(configuration, "node")))} KiB`)
}
process.exit()
