import { type FrrMessageCounts, type FrrSession, parseFrrSessionState } from "../../config/frr-host.ts"
import { isObject, type JsonObject, asNumber, getObjectAt, parseJson, asString } from "../../common/json.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"

/** A BGP neighbor as FRR reports it. */
export interface FrrNeighbor {
  /** The peer's address, or the interface of an unnumbered peer. */
  readonly at: string
  readonly vrf?: string
  /** The neighbor's TCP port. Absent while there is no connection. */
  readonly port?: number
  readonly session: FrrSession
}

export const showBgpNeighborsCommand = "show bgp vrf all neighbors json"

/** Parses the output of `showBgpNeighborsCommand`. Skips malformed entries. */
export const parseFrrNeighbors = (text: string): readonly FrrNeighbor[] =>
  Object.entries(getObjectAt(parseJson(text))).flatMap(([vrf, neighbors]) =>
    Object.entries(getObjectAt(neighbors)).flatMap(([at, neighbor]) => {
      if (!isObject(neighbor)) return []
      const port = asNumber(neighbor["portForeign"])
      return [
        omitUndefined({
          at,
          vrf: vrf === "default" ? undefined : vrf,
          port: port > 0 ? port : undefined,
          session: parseSession(neighbor),
        }),
      ]
    }),
  )

function parseSession(neighbor: JsonObject): FrrSession {
  const stats = getObjectAt(neighbor, "messageStats")
  const families = Object.values(getObjectAt(neighbor, "addressFamilyInfo"))
  const bfdStatus = asString(getObjectAt(neighbor, "peerBfdInfo")["status"]).toLowerCase()
  const { state, bfd } = parseFrrSessionState(asString(neighbor["bgpState"]), bfdStatus)
  return omitUndefined({
    state,
    bfd,
    lastError: asString(neighbor["lastNotificationReason"]) || asString(neighbor["lastResetDueTo"]) || undefined,
    notification: parseNotification(neighbor),
    prefixesSent: families.reduce<number>((sum, family) => sum + asNumber(getObjectAt(family)["sentPrefixCounter"]), 0),
    messages: { sent: parseCounts(stats, "Sent"), received: parseCounts(stats, "Recv") },
  })
}

/** FRR gives the code and subcode as four hexadecimal digits, and the direction only in words. */
function parseNotification({ lastErrorCodeSubcode, lastResetDueTo }: JsonObject): FrrSession["notification"] {
  const digits = asString(lastErrorCodeSubcode)
  if (!/^[\da-f]{4}$/i.test(digits)) return undefined
  const both = Number.parseInt(digits, 16)
  return {
    direction: /received/i.test(asString(lastResetDueTo)) ? "received" : "sent",
    code: both >> 8,
    subcode: both & 255,
  }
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
