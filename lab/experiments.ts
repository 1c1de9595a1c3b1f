import { UserError } from "../common/user-error.ts"
import type { FaultInjector } from "../command/ui/web/content.ts"
import type { InjectableFault } from "../command/ui/model/view-model.ts"
import { waitForArpReply } from "./actions.ts"
import type { TestLab } from "./lab.ts"
import { systemNamespace } from "./objects.ts"
import { isOnLabSegment, getServiceIps } from "./observe.ts"

/** How long to wait for another node to take over a layer 2 address after an injected fault. */
const failoverTimeoutMs = 15_000

/** Creates the fault injector for the lab's dashboard. It can kill a speaker, take a node's link down, or block its gossip. */
export function createFaultInjector(lab: TestLab): FaultInjector {
  const cut = { link: new Set<string>(), gossip: new Set<string>() }
  const { nodes } = lab.layout

  async function change({ target, node, isBroken }: InjectableFault): Promise<void> {
    const host = nodes.find(({ name }) => name === node)
    if (host === undefined) throw new UserError(`The test lab has no node named ${node}.`)
    if (target === "speaker") {
      if (isBroken) await lab.processes.kill(node)
      else lab.startSpeaker(node)
      return
    }
    if (target === "link") await lab.network.cutLink(host, isBroken)
    else await lab.network.cutGossip(host, isBroken)
    if (isBroken) cut[target].add(node)
    else cut[target].delete(node)
  }

  /** Returns a layer 2 address that the node announces, if any. */
  async function findAnnouncedAddress(node: string): Promise<string | undefined> {
    const [services, statuses] = await Promise.all([
      lab.kube.list("/api/v1/services"),
      lab.kube.list(`/apis/metallb.io/v1beta1/namespaces/${systemNamespace}/servicel2statuses`),
    ])
    const held = statuses.flatMap(({ status }) => {
      const { node: holder, serviceName } = (status ?? {}) as { readonly node?: string; readonly serviceName?: string }
      return holder === node ? [serviceName] : []
    })
    return services
      .filter(({ metadata }) => held.includes(metadata.name))
      .flatMap(getServiceIps)
      .find(isOnLabSegment)
  }

  return {
    list: () =>
      nodes.flatMap(({ name: node }) => [
        { target: "speaker", node, isBroken: !lab.processes.isRunning(node) },
        { target: "link", node, isBroken: cut.link.has(node) },
        { target: "gossip", node, isBroken: cut.gossip.has(node) },
      ]),
    async change(wanted) {
      const { target, node, isBroken } = wanted
      const ip = isBroken && target !== "gossip" ? await findAnnouncedAddress(node) : undefined
      const startMs = performance.now()
      await change(wanted)
      const done = descriptions[target](node, isBroken)
      if (!isBroken) return done
      if (target === "gossip") return `${done}. No failover is expected: ${node} should keep announcing its addresses.`
      if (ip === undefined) return `${done}. No failover was measured, because ${node} announced no Service by layer 2.`
      const limitMs = failoverTimeoutMs
      const to = await waitForArpReply(lab, ip, target === "link" ? { not: node, limitMs } : { limitMs })
      if (to === node) return `${done}. For now, its machine still forwards the traffic of ${ip}.`
      return `${done}. Failover of ${ip} to ${to} took ${Math.round(performance.now() - startMs)} ms.`
    },
  }
}

const descriptions: Readonly<Record<InjectableFault["target"], (node: string, isBroken: boolean) => string>> = {
  speaker: (node, isBroken) => `The speaker on ${node} ${isBroken ? "was killed" : "is restarting"}`,
  link: (node, isBroken) => `The link of ${node} ${isBroken ? "was cut" : "is up again"}`,
  gossip: (node, isBroken) => `Gossip with ${node} ${isBroken ? "was cut" : "works again"}`,
}
