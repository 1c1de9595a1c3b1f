import { describeNodeFailureCause } from "../../cluster/liveness/silence.ts"
import type { IpFailoverOrConflictMessage } from "../layer2/messages.ts"
import { describeSplitBrainFromGossipPartition } from "./split-texts.ts"

/** A Kubernetes Event for the Services that have `ip`. */
export interface KubernetesEventForServiceIp {
  readonly ip: string
  readonly type: "Normal" | "Warning"
  readonly reason: string
  readonly message: string
}

/** Converts a layer 2 event into a Kubernetes Event. Returns undefined for events that are only logged. */
export function toKubernetesEventForServiceIp(
  { interface: name, mac: own, event }: IpFailoverOrConflictMessage,
  node: string,
  handOverReason?: string,
): KubernetesEventForServiceIp | undefined {
  switch (event.kind) {
    case "taken-over": {
      const { ip, from, cause } = event
      const message = `node "${node}" took over ${ip} on ${name} from node "${from}" because ${describeNodeFailureCause(cause)}`
      return { ip, type: "Normal", reason: "takenOver", message }
    }
    case "split-brain": {
      const { ip, node: other, mac } = event
      const message = describeSplitBrainFromGossipPartition(node, {
        ip,
        node: other,
        mac,
        interface: name,
        ownMac: own,
      })
      return { ip, type: "Warning", reason: "splitBrain", message }
    }
    case "conflict": {
      const { ip, mac } = event
      const message = `A host that is not a speaker claims ${ip} on ${name} with MAC ${mac}. Node "${node}" announces it with MAC ${own}.`
      return { ip, type: "Warning", reason: "addressConflict", message }
    }
    case "handed-over": {
      // Record a Kubernetes Event only if this node became ineligible to announce, for example by a drain. A speaker shutdown is
      // routine and needs no Event. A node failure is reported by the node that takes over.
      if (handOverReason === undefined) return undefined
      const { ip, to, mac } = event
      const outcome =
        mac === undefined
          ? "No other node took over the address before the hand-over timed out."
          : `${to ? `Node "${to}"` : mac} took over.`
      return {
        ip,
        type: mac === undefined ? "Warning" : "Normal",
        reason: "handedOver",
        message: `Node "${node}" gave up ${ip} on ${name} because ${handOverReason}. ${outcome}`,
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
