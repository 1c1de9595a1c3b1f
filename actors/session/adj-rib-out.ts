import { omitUndefined } from "../../common/omit-undefined.ts"
import { refreshSubtype } from "../../protocols/bgp/iana.ts"
import { afiSafiByFamily } from "../../protocols/bgp/family.ts"
import {
  diffAdjRibOut,
  type RibOutUpdate,
  buildUpdates,
  type RefusedRoute,
  type RibOutContext,
  type AdjRibOutSnapshot,
} from "../../protocols/bgp/rib-out.ts"
import { markResend } from "../../protocols/bgp/rib-view.ts"
import { buildEndOfRib } from "../../protocols/bgp/update.ts"
import type { IpFamily } from "../../protocols/ip.ts"
import type { BgpConnection } from "./connection.ts"
import type { RouteGroup } from "./messages.ts"

/** Routes sent to this peer, and pending UPDATEs (RFC 4271 §3.2). Exists while the session is established. */
export interface AdjRibOut {
  readonly context: RibOutContext
  /**
   * Maps each sent prefix to a string that identifies its path attributes. The map is mutated in place, because copying it for
   * each UPDATE would be too slow.
   */
  readonly sent: Map<string, string>
  /** The UPDATEs that remain to be sent. Absent if there are none. */
  readonly pending?: Iterator<RibOutUpdate>
  /** True while the socket's buffer is full, until the connection reports `drained`. */
  readonly isBlocked: boolean
  /** Families that get an End-of-RIB marker after the pending UPDATEs. */
  readonly endOfRibDue: readonly IpFamily[]
  /** Families that get an End of Route Refresh marker after the pending UPDATEs (RFC 7313). */
  readonly refreshEndDue: readonly IpFamily[]
  readonly refused: readonly RefusedRoute[]
  /** The number of prefixes in the desired routes for the peer, including those that this session cannot advertise. */
  readonly wanted: number
  /** A snapshot of the routes advertised to the peer, including those in UPDATEs that are still queued. */
  readonly baseline?: AdjRibOutSnapshot
  /** A snapshot of the routes sent to the peer, saved whenever no UPDATE is pending. New UPDATEs are computed against it. */
  readonly sentBaseline?: AdjRibOutSnapshot
}

export interface UpdateBatchResult {
  readonly ribOut: AdjRibOut
  readonly updatesSent: number
  /** True if UPDATEs remain for another batch. */
  readonly hasMore: boolean
  /** The prefixes of the batch's UPDATEs. */
  readonly prefixes: readonly string[]
}

/** The number of UPDATEs in a batch, about 250 KB. Other sessions of the thread run between batches. */
const updatesPerBatch = 64

export const createAdjRibOut = (context: RibOutContext, endOfRibDue: readonly IpFamily[]): AdjRibOut => ({
  context,
  sent: new Map(),
  isBlocked: false,
  endOfRibDue,
  refreshEndDue: [],
  refused: [],
  wanted: 0,
})

/** Sets the desired routes. Compares them with the routes already sent to compute the pending UPDATEs. */
export function setDesiredRoutes(ribOut: AdjRibOut, routes: readonly RouteGroup[]): AdjRibOut {
  const { context, sent } = ribOut
  const diff = diffAdjRibOut(routes, sent, context, ribOut.sentBaseline)
  const { refused, wanted, baseline } = diff
  return omitUndefined({
    ...ribOut,
    sentBaseline: undefined,
    baseline,
    pending: buildUpdates(diff, context),
    refused,
    wanted,
  })
}

/**
 * Marks all routes of an address family to be sent again (RFC 2918 §4). With enhanced route refresh, it also sends the Beginning
 * of Route Refresh marker (RFC 7313 §4.1).
 */
export function markRefresh(
  ribOut: AdjRibOut,
  family: IpFamily,
  isEnhanced: boolean,
  connection: BgpConnection,
): AdjRibOut {
  const { sent, refreshEndDue } = ribOut
  markResend(sent, family)
  const { sentBaseline: _, ...rest } = ribOut
  if (!isEnhanced) return rest
  connection.send({ kind: "route-refresh", ...afiSafiByFamily[family], subtype: refreshSubtype.begin })
  return { ...rest, refreshEndDue: [...new Set([...refreshEndDue, family])] }
}

/** Sends one batch of pending UPDATEs. Stops early if the socket's buffer is full. */
export function sendUpdateBatch(ribOut: AdjRibOut, connection: BgpConnection): UpdateBatchResult {
  const { pending, sent, endOfRibDue, refreshEndDue } = ribOut
  if (pending === undefined || ribOut.isBlocked) return { ribOut, updatesSent: 0, hasMore: false, prefixes: [] }

  let updatesSent = 0
  const prefixes: string[] = []
  while (updatesSent < updatesPerBatch) {
    const next = pending.next()
    if (next.done === true) {
      for (const family of endOfRibDue) connection.send(buildEndOfRib(family))
      for (const family of refreshEndDue) {
        connection.send({ kind: "route-refresh", ...afiSafiByFamily[family], subtype: refreshSubtype.end })
      }

      const baseline = ribOut.baseline ?? ribOut.sentBaseline
      const done = omitUndefined<AdjRibOut>({
        ...ribOut,
        sentBaseline: baseline,
        pending: undefined,
        endOfRibDue: [],
        refreshEndDue: [],
      })
      return { ribOut: done, updatesSent: updatesSent + endOfRibDue.length, hasMore: false, prefixes }
    }

    const canWrite = connection.write(next.value.bytes)
    updatesSent++
    for (const { text } of next.value.prefixes) {
      prefixes.push(text)
      if (next.value.key === undefined) sent.delete(text)
      else sent.set(text, next.value.key)
    }
    if (!canWrite) return { ribOut: { ...ribOut, isBlocked: true }, updatesSent, hasMore: false, prefixes }
  }
  return { ribOut, updatesSent, hasMore: true, prefixes }
}
