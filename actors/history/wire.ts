import { describeCause } from "../../cluster/liveness/judge.ts"
import type { Layer2Happened } from "../layer2/messages.ts"
import type { Entry } from "./entry.ts"

/** What happened among those who answer by ARP and NDP. Undefined: it changed nothing. */
export function wireEntry({ atMs, interface: name, happening }: Layer2Happened): Entry | undefined {
  switch (happening.what) {
    case "taken-over": {
      const { ip, from, cause, because } = happening
      const evidence = because.join("; ")
      const why = `${describeCause(cause)}${evidence === "" ? "" : `: ${evidence}`}`
      return { atMs, what: "taken-over", ips: [ip], from, because: `on ${name}, ${why}` }
    }
    case "yielded":
      return { atMs, what: "given-back", ips: [happening.ip], to: happening.to, because: `on ${name}` }
    case "handed-over": {
      const { ip, to, mac, afterMs } = happening
      const heard = mac === undefined ? "no takeover was observed" : `${to ?? "the new leader"} announced it from ${mac}`
      const because = `on ${name}, ${heard} after ${Math.round(afterMs)} ms`
      return { atMs, what: "handed-over", ips: [ip], ...(to !== undefined && { to }), because }
    }
    case "conflict": {
      const { ip, mac, answer } = happening
      return { atMs, what: "conflict", ips: [ip], mac, because: `on ${name}, ${answers[answer]}` }
    }
    case "split-brain":
      return { atMs, what: "split-brain", ips: [happening.ip], node: happening.node, because: `on ${name}` }
    case "contested":
    case "paused":
      return undefined
    default:
      return happening satisfies never
  }
}

const answers = {
  defended: "this node defended the address",
  waited: "this node defended the address recently and waits",
  ceased: "this node has stopped answering",
} as const
