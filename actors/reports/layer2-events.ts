import { describeNodeFailureCause } from "../../cluster/liveness/silence.ts"
import type { Layer2OwnershipEvent } from "../layer2/messages.ts"
import { describeGossipSplitBrain } from "./split-texts.ts"

/** A Kubernetes Event for the Services that have `ip`. */
export interface Layer2KubernetesEvent {
  readonly ip: string
  readonly type: "Normal" | "Warning"
  readonly reason: string
  readonly message: string
}

/** Converts a layer 2 event into a Kubernetes Event. Returns undefined for events that are only logged. */
export function toLayer2KubernetesEvent(
  { interface: name, mac: own, event }: Layer2OwnershipEvent,
  node: string,
  handOverReason?: string,
): Layer2KubernetesEvent | undefined {
  switch (event.kind) {
    case "taken-over": {
      const { ip, from, cause } = event
      const message = `node "${node}" answers for ${ip} on ${name} in place of "${from}": ${describeNodeFailureCause(cause)}`
      return { ip, type: "Normal", reason: "takenOver", message }
    }
    case "split-brain": {
      const { ip, node: other, mac } = event
      const message = describeGossipSplitBrain(node, { ip, node: other, mac, interface: name, ownMac: own })
      return { ip, type: "Warning", reason: "splitBrain", message }
    }
    case "conflict": {
      const { ip, mac } = event
      const message = `${ip} is claimed on ${name} by ${mac}, which is not a speaker; node "${node}" announces it with MAC ${own}`
      return { ip, type: "Warning", reason: "addressConflict", message }
    }
    case "handed-over": {
      // Record an Event only for a drain. After a node failure, the new leader records the Event. A rolling update needs no
      // Event.
      if (handOverReason === undefined) return undefined
      const { ip, to, mac } = event
      const drained = `node "${node}" has handed over ${ip} on ${name} (${handOverReason})`
      if (mac !== undefined)
        return { ip, type: "Normal", reason: "handedOver", message: `${drained} to ${to ? `"${to}"` : mac}` }
      return {
        ip,
        type: "Warning",
        reason: "handedOver",
        message: `${drained}, but no other node announced the address in time`,
      }
    }
    case "yielded":
    case "contested":
    case "paused":
      return undefined
    default:
      return event satisfies never
  }
}
