import { UserError } from "../common/user-error.ts"
import type { Experiments } from "../ui/web/content.ts"
import type { Experiment } from "../ui/model/view-model.ts"
import { arpAnswerer } from "./actions.ts"
import type { Lab } from "./lab.ts"
import { systemNamespace } from "./objects.ts"
import { onSegment, serviceIps } from "./observe.ts"

/** A client that waits longer has no other node to go to. */
const patienceMs = 15_000

/** Speakers, links and gossip: what the page of a lab can break, and mend again. */
export function experimentsIn(lab: Lab): Experiments {
  const cut = { link: new Set<string>(), gossip: new Set<string>() }
  const { nodes } = lab.layout

  async function change({ what, node, broken }: Experiment): Promise<void> {
    const host = nodes.find(({ name }) => name === node)
    if (host === undefined) throw new UserError(`there is no node ${node} in this lab`)
    if (what === "speaker") {
      if (broken) await lab.processes.kill(node)
      else lab.startSpeaker(node)
      return
    }
    if (what === "link") await lab.network.cutLink(host, broken)
    else await lab.network.cutGossip(host, broken)
    if (broken) cut[what].add(node)
    else cut[what].delete(node)
  }

  /** An address that the node answers for. */
  async function addressAt(node: string): Promise<string | undefined> {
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
      .flatMap(serviceIps)
      .find(onSegment)
  }

  return {
    list: () =>
      nodes.flatMap(({ name: node }) => [
        { what: "speaker", node, broken: !lab.processes.isRunning(node) },
        { what: "link", node, broken: cut.link.has(node) },
        { what: "gossip", node, broken: cut.gossip.has(node) },
      ]),
    async change(wanted) {
      const { what, node, broken } = wanted
      const ip = broken && what !== "gossip" ? await addressAt(node) : undefined
      const beganMs = performance.now()
      await change(wanted)
      const done = said[what](node, broken)
      if (!broken) return done
      if (what === "gossip") return `${done}: its addresses should stay where they are`
      if (ip === undefined) return `${done}: no address had to move`
      const to = await arpAnswerer(lab, ip, { not: node, limitMs: patienceMs })
      return `${done}: a client reached ${ip} again after ${Math.round(performance.now() - beganMs)} ms, at ${to}`
    },
  }
}

const said: Readonly<Record<Experiment["what"], (node: string, broken: boolean) => string>> = {
  speaker: (node, broken) => `the speaker on ${node} ${broken ? "was killed" : "starts again"}`,
  link: (node, broken) => `the link of ${node} ${broken ? "was cut" : "is up again"}`,
  gossip: (node, broken) => `gossip with ${node} ${broken ? "was cut" : "works again"}`,
}
