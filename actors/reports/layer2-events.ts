import { describeCause } from "../../cluster/liveness/causes.ts"
import type { Layer2Event } from "../layer2/messages.ts"
import { describeGossipSplit } from "./split-texts.ts"

/** A Kubernetes Event for the Services that have `ip`. */
export interface AddressEvent {
  readonly ip: string
  readonly type: "Normal" | "Warning"
  readonly reason: string
  readonly message: string
}

/** Converts a layer 2 event into a Kubernetes Event. Returns undefined for events that are only logged. */
export function toAddressEvent(
  failoverOrConflict: Layer2Event,
  nodeName: string,
  handoverReason?: string,
): AddressEvent | undefined {
  const { interface: name, mac: own, event } = failoverOrConflict
  switch (event.kind) {
    case "taken-over": {
      const { ip, from, cause } = event
      const message = `node "${nodeName}" took over ${ip} on ${name} from node "${from}" because ${describeCause(cause)}`
      return { ip, type: "Normal", reason: "takenOver", message }
    }
    case "split-brain": {
      const { ip, node: other, mac } = event
      const message = describeGossipSplit(nodeName, {
        ip,
        node: other,
        mac,
        interface: name,
        ownMac: own,
      })
      return { ip, type: "Warning", reason: "splitBrain", message }
    }
    case "stale-view": {
      const { ip, node } = event
      const message = `Node "${node}" has a stale view of the cluster, and elects another node for ${ip} than node "${nodeName}" does. Node "${nodeName}" answers for the address on ${name}. Check that the speaker on "${node}" reaches the API server and the other speakers.`
      return { ip, type: "Warning", reason: "staleView", message }
    }
    case "conflict": {
      const { ip, mac } = event
      const message = `A host that is not a speaker claims ${ip} on ${name} with MAC ${mac}. Node "${nodeName}" announces it with MAC ${own}.`
      return { ip, type: "Warning", reason: "addressConflict", message }
    }
    // This node has handed an address over to another node, or has timed out waiting for one.
    case "handed-over": {
      // Record a Kubernetes Event only if this node gave up the address because it may no longer announce, as in a
      // drain. A speaker shutdown is routine and needs no Event.
      if (handoverReason === undefined) return undefined
      const { ip, to, mac } = event
      const outcome =
        mac === undefined
          ? "No other node took over the address before the hand-over timed out."
          : `${to ? `Node "${to}"` : mac} took over.`
      return {
        ip,
        type: mac === undefined ? "Warning" : "Normal",
        reason: "handedOver",
        message: `Node "${nodeName}" gave up ${ip} on ${name} because ${handoverReason}. ${outcome}`,
      }
    }
    case "yielded":
    case "contested":
    case "standing-in":
    case "returned":
    case "stand-in-unheard":
    case "paused":
      return undefined
    default:
      return event satisfies never
  }
}
