import { type JsonObject, getObjectAt, asString } from "../../../common/json.ts"
import { formatElapsed } from "../../../common/elapsed.ts"
import { formatTable } from "../table.ts"

/** The status of a BGPSessionState. */
interface SessionStateFields {
  readonly node: string
  readonly peerName: string
  readonly peer: string
  readonly bgpStatus: string
  readonly bfdStatus: string
  readonly establishedSince: string
  readonly lastError: string
}

/** Reads the status of a BGPSessionState object. Missing fields are empty. */
export function parseSessionState(object: JsonObject): SessionStateFields {
  const status = getObjectAt(object, "status")
  const readField = (field: keyof SessionStateFields): string => asString(status[field])
  return {
    node: readField("node"),
    peerName: readField("peerName"),
    peer: readField("peer"),
    bgpStatus: readField("bgpStatus"),
    bfdStatus: readField("bfdStatus"),
    establishedSince: readField("establishedSince"),
    lastError: readField("lastError"),
  }
}

/** Formats a table of BGPSessionState objects, followed by their last errors. */
export function describeSessionStates(states: readonly SessionStateFields[], nowMs: number): string {
  const sorted = [...states].sort((a, b) => (`${a.node} ${a.peerName}` < `${b.node} ${b.peerName}` ? -1 : 1))
  const rows = sorted.map(({ node, peerName, peer, bgpStatus, bfdStatus, establishedSince }) => {
    const sinceMs = Date.parse(establishedSince)
    return [
      node,
      peerName,
      peer || "-",
      bgpStatus,
      Number.isNaN(sinceMs) ? "-" : formatElapsed(nowMs - sinceMs),
      bfdStatus,
    ]
  })

  const errors = sorted.flatMap(({ node, peerName, bgpStatus, lastError }) =>
    lastError === "" ? [] : [`${peerName} on ${node}${isSessionUp(bgpStatus) ? " (resolved)" : ""}: ${lastError}`],
  )
  const head = ["NODE", "PEER", "ADDRESS", "STATE", "SINCE", "BFD"]
  return [formatTable([head, ...rows]), ...(errors.length === 0 ? [] : ["", ...errors])].join("\n")
}

/** Returns true if the `bgpStatus` of a BGPSessionState is Established. */
export const isSessionUp = (bgpStatus: string): boolean => bgpStatus === "Established"
