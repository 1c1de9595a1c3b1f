import { describeCause } from "../../cluster/liveness/judge.ts"
import type { Layer2Happened } from "../layer2/messages.ts"
import { gossipSplit } from "./split-texts.ts"

export interface Told {
  readonly ip: string
  readonly type: "Normal" | "Warning"
  readonly reason: string
  readonly message: string
}

/**
 * What happened on the wire as an Event of the Service. Undefined: the log says it. `handsOverBecause`: why this node hands
 * over its addresses.
 */
export function describeHappening(
  { interface: name, mac: own, happening }: Layer2Happened,
  node: string,
  handsOverBecause?: string,
): Told | undefined {
  switch (happening.what) {
    case "taken-over": {
      const { ip, from, cause } = happening
      const message = `node "${node}" answers for ${ip} on ${name} in place of "${from}": ${describeCause(cause)}`
      return { ip, type: "Normal", reason: "takenOver", message }
    }
    case "split-brain": {
      const { ip, node: other, mac } = happening
      const message = gossipSplit(node, { ip, node: other, mac, interface: name, ownMac: own })
      return { ip, type: "Warning", reason: "splitBrain", message }
    }
    case "conflict": {
      const { ip, mac } = happening
      const message = `${ip} is claimed on ${name} by ${mac}, which belongs to no speaker; node "${node}" has it with MAC ${own}`
      return { ip, type: "Warning", reason: "addressConflict", message }
    }
    case "handed-over": {
      // The node that takes over tells of moves that nobody asked for. A rolling update is not worth an Event each time.
      if (handsOverBecause === undefined) return undefined
      const { ip, to, mac } = happening
      const drained = `node "${node}" has handed over ${ip} on ${name} (${handsOverBecause})`
      if (mac !== undefined)
        return { ip, type: "Normal", reason: "handedOver", message: `${drained} to ${to ? `"${to}"` : mac}` }
      return { ip, type: "Warning", reason: "handedOver", message: `${drained}, and nobody was heard to take it` }
    }
    case "yielded":
    case "contested":
    case "paused":
      return undefined
    default:
      return happening satisfies never
  }
}
