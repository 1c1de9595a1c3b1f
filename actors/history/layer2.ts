import { describeCause } from "../../cluster/liveness/causes.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Layer2Event } from "../layer2/messages.ts"
import type { HistoryEntry } from "./entry.ts"

/** Converts an event of the layer 2 thread to a history entry. Returns undefined for events that the history does not record. */
export function buildLayer2Entry({ atMs, interface: name, event }: Layer2Event): HistoryEntry | undefined {
  switch (event.kind) {
    case "taken-over": {
      const { ip, from, cause, reasons } = event
      const evidence = reasons.join("; ")
      const reason = `${describeCause(cause)}${evidence === "" ? "" : `: ${evidence}`}`
      return { atMs, type: "taken-over", ips: [ip], from, reason: `on interface ${name}, ${reason}` }
    }
    case "yielded":
      return { atMs, type: "handed-back", ips: [event.ip], to: event.to, reason: `on interface ${name}` }
    case "handed-over": {
      const { ip, to, mac, afterMs } = event
      const elapsedMs = Math.round(afterMs)
      const reason =
        mac === undefined
          ? `this node waited ${elapsedMs} ms for another node to take over, but saw no announcement of the address on interface ${name}`
          : `${to ?? "another node"} announced the address from MAC ${mac} on interface ${name}, ${elapsedMs} ms after the handover began`
      return omitUndefined({ atMs, type: "handed-over", ips: [ip], to, reason })
    }
    case "conflict": {
      const { ip, mac, answer } = event
      return { atMs, type: "conflict", ips: [ip], mac, reason: `on interface ${name}, ${conflictActions[answer]}` }
    }
    case "split-brain":
      return { atMs, type: "split-brain", ips: [event.ip], node: event.node, reason: `on interface ${name}` }
    case "standing-in":
      return { atMs, type: "stood-in", ips: event.ips, node: event.node, reason: `on interface ${name}` }
    case "contested":
    case "stale-view":
    case "returned":
    case "stand-in-unheard":
    case "paused":
      return undefined
    default:
      return event satisfies never
  }
}

const conflictActions = {
  defended: "this node defended the Service address by sending gratuitous ARP or NDP again",
  ceased: "this node has stopped answering ARP or NDP for the address",
} as const
