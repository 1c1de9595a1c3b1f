import { type FrrMessageCounts, type FrrSessionStatus, parseFrrSessionState } from "../../config/frr-host.ts"
import { isObject, type JsonObject, asNumber, getObjectAt, parseJson, asString } from "../../kubernetes/client/json.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"

/** A BGP neighbor as FRR reports it. */
export interface FrrNeighbour {
  /** The peer's address, or the interface of an unnumbered peer. */
  readonly at: string
  readonly vrf?: string
  /** The neighbor's TCP port. Absent while there is no connection. */
  readonly port?: number
  readonly session: FrrSessionStatus
}

export const showBgpNeighborsCommand = "show bgp vrf all neighbors json"

/** Parses the output of `showBgpNeighborsCommand`. Skips malformed entries. */
export const parseFrrNeighbors = (text: string): readonly FrrNeighbour[] =>
  Object.entries(getObjectAt(parseJson(text))).flatMap(([vrf, neighbours]) =>
    Object.entries(getObjectAt(neighbours)).flatMap(([at, neighbour]) => {
      if (!isObject(neighbour)) return []
      const port = asNumber(neighbour["portForeign"])
      return [
        omitUndefined({
          at,
          vrf: vrf === "default" ? undefined : vrf,
          port: port > 0 ? port : undefined,
          session: parseSession(neighbour),
        }),
      ]
    }),
  )

function parseSession(neighbour: JsonObject): FrrSessionStatus {
  const stats = getObjectAt(neighbour, "messageStats")
  const families = Object.values(getObjectAt(neighbour, "addressFamilyInfo"))
  const bfdStatus = asString(getObjectAt(neighbour, "peerBfdInfo")["status"]).toLowerCase()
  const { state, bfd } = parseFrrSessionState(asString(neighbour["bgpState"]), bfdStatus)
  return omitUndefined({
    state,
    bfd,
    lastError: asString(neighbour["lastNotificationReason"]) || asString(neighbour["lastResetDueTo"]) || undefined,
    prefixesSent: families.reduce<number>((sum, family) => sum + asNumber(getObjectAt(family)["sentPrefixCounter"]), 0),
    messages: { sent: parseCounts(stats, "Sent"), received: parseCounts(stats, "Recv") },
  })
}

const parseCounts = (stats: JsonObject, direction: "Sent" | "Recv"): FrrMessageCounts => {
  const readCounter = (name: string): number => asNumber(stats[`${name}${direction}`])
  return {
    opens: readCounter("opens"),
    updates: readCounter("updates"),
    notifications: readCounter("notifications"),
    keepalives: readCounter("keepalives"),
    routeRefreshes: readCounter("routeRefresh"),
    total: readCounter("total"),
  }
}
