import type { Log } from "../../common/log.ts"
import type { LivenessEvent } from "../../cluster/liveness/state.ts"

/** Logs a change of an address's owner, or a conflict over an address. `logFields` identifies the interface and its MAC. */
export function logLivenessEvent(event: LivenessEvent, logFields: Readonly<Record<string, string>>, log: Log): void {
  switch (event.kind) {
    case "taken-over": {
      const { ip, from, cause, reasons } = event
      const fields = { event: "takeOver", ip, from, cause, reasons, ...logFields }
      return log.warn("this node is taking over a Service address from a failed node", fields)
    }
    case "yielded":
      return log.info("this node gives up a Service address to another node that announces it", {
        event: "yield",
        ip: event.ip,
        to: event.to,
        mac: event.mac,
        ...logFields,
      })
    case "contested": {
      const { ip, by, mac, defended, mayBeMove } = event
      return log[mayBeMove ? "info" : "warn"](
        "another speaker announces a Service address that this node also announces",
        {
          event: "contest",
          ip,
          by,
          mac,
          defended,
          ...logFields,
        },
      )
    }
    case "split-brain": {
      const { ip, node, mac } = event
      return log.error(
        "split brain: another node announces the same Service address as this node, although gossip reports the other node as dead",
        {
          event: "splitBrain",
          ip,
          node,
          mac,
          ...logFields,
        },
      )
    }
    case "stale-view":
      return log.warn("another speaker's view of the cluster is stale: it elects another node for a Service address", {
        event: "staleView",
        ip: event.ip,
        node: event.node,
        ...logFields,
      })
    case "conflict": {
      const { ip, mac, answer } = event
      return log.error(
        "address conflict: a host outside the cluster claims a Service address that this node announces",
        {
          event: "conflict",
          ip,
          mac,
          answer,
          ...logFields,
        },
      )
    }
    case "handed-over": {
      const { ip, to, mac, afterMs } = event
      const fields = { event: "handOver", ip, to, mac, afterMs: Math.round(afterMs), ...logFields }
      if (mac === undefined)
        return log.warn(
          "the handover of a Service address timed out: no other node announced the address. This node has stopped answering ARP or NDP for it",
          fields,
        )
      return log.info("another node has taken over an address from this node", fields)
    }
    case "standing-in":
      return log.info("another speaker is silent but its machine answers, so this node replies for it with its MAC", {
        event: "standIn",
        node: event.node,
        mac: event.mac,
        addresses: event.ips.length,
        ...logFields,
      })
    case "stand-in-unheard":
      return log.warn(
        "a host keeps asking for an address although this node replies with its owner's MAC, so the owner's addresses move unless its speaker is back first",
        { event: "standInUnheard", node: event.node, ip: event.ip, senderMAC: event.mac, ...logFields },
      )
    case "returned":
      if (!event.wasReplaced) return
      return log.warn("the other speakers have replaced this node, because it was silent for its detection time", {
        event: "replaced",
        ...logFields,
      })
    case "paused":
      return log.debug(
        "this speaker stalled and may have missed replies from other speakers, so it waits longer before it declares any of them dead",
        { lateMs: event.lateMs, ...logFields },
      )
    default:
      return event satisfies never
  }
}
