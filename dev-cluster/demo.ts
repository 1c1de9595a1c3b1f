import { UserError } from "../common/user-error.ts"
import * as actions from "../lab/actions.ts"
import { type Step, steps } from "../lab/demo.ts"
import { curl } from "../lab/client.ts"
import { until } from "../lab/wait.ts"
import type { Cluster } from "./cluster.ts"
import { type SteadyClient, steadyClient } from "./steady-client.ts"
import { addService, restartSpeakers } from "./troupe.ts"

/**
 * The story of the cluster, unattended: Services are answered over both families, by ARP and NDP and by BGP; all speakers
 * are replaced without a lost request; the node that announces loses its power. Throws at the first step that does not hold.
 */
export async function demo(cluster: Cluster, say: (line: string) => void): Promise<void> {
  const step = steps(say)
  const nodes = cluster.layout.nodes.map(({ name }) => name)
  const service = async (name: string, pool?: string) => {
    let found = { ipv4: "", ipv6: "" }
    await step(`Service ${name} gets addresses${pool === undefined ? "" : " for BGP"}`, async () => {
      found = await addService(cluster, name, pool)
      return `${found.ipv4}, ${found.ipv6}`
    })
    return found
  }
  const web = await service("web")
  for (const ip of [web.ipv4, web.ipv6]) {
    await step(`curl ${ip} from the client is answered by Pods on`, () => answeredByAll(cluster, ip))
  }
  const shop = await service("shop", "routed")
  for (const ip of [shop.ipv4, shop.ipv6]) {
    const prefix = `${ip}/${ip.includes(":") ? 128 : 32}`
    await step(`the router has ${prefix} from`, () => actions.routedVia(cluster, prefix, nodes))
    await step(`curl ${ip} from the client, by the router's routes`, () => actions.answered(cluster, ip))
  }
  await rollingRestart(cluster, step, [web.ipv4, web.ipv6, shop.ipv4])
  await powerCut(cluster, step, web.ipv4)
}

/** Until each node's Pod has answered: kube-proxy chooses one for each connection. */
export function answeredByAll(cluster: Cluster, ip: string): Promise<string> {
  const nodes = cluster.layout.nodes.map(({ name }) => name)
  const heard = new Set<string>()
  return until(`answers from ${nodes.join(", ")} by ${ip}`, 60_000, async () => {
    const { ok, text } = await curl(cluster.layout, ip, 1)
    if (ok) heard.add(text)
    return nodes.every((name) => heard.has(name)) && nodes.join(", ")
  })
}

async function rollingRestart(cluster: Cluster, step: Step, ips: readonly string[]): Promise<void> {
  const clients = ips.map((ip) => steadyClient(cluster.layout.client.namespace, ip))
  try {
    await step("all speakers are replaced, one after the other; meanwhile", async () => {
      await restartSpeakers(cluster)
      return clients.map(lostNothing).join(", ")
    })
  } finally {
    for (const client of clients) await client.stop()
  }
}

function lostNothing(client: SteadyClient): string {
  const [first] = client.failed()
  if (first !== undefined) throw new UserError(`${client.summary()}: ${first.error}`)
  if (client.asked.length === 0) throw new UserError("the client asked nothing")
  return client.summary()
}

async function powerCut(cluster: Cluster, step: Step, ip: string): Promise<void> {
  const leader = await step(`who answers ARP for ${ip}`, () => actions.arpAnswerer(cluster, ip))
  await step(`power off ${leader}`, async () => {
    await cluster.powerOff(leader)
    return "dark"
  })
  await step(`ARP for ${ip} is answered by`, () => actions.arpAnswerer(cluster, ip, { not: leader }))
}
