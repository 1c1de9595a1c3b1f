// Turns both sources of a BGP session, a speaker's status and a BGPSessionState, into the one shape that commands read.
import { compareText } from "../../../common/collections.ts"
import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { asArray, asNumber, asString, getObjectAt, isObject, type JsonObject } from "../../../common/json.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { NodeSession } from "../../../diagnosis/input.ts"
import {
  type BlockedFamily,
  failureKinds,
  familyObstacles,
  type SessionFailure,
} from "../../../protocols/bgp/failure.ts"
import { listSessionViews, type SessionView } from "./bgp.ts"

/** Lists the BGP sessions of all nodes: from its status if the node's speaker responded, otherwise from BGPSessionStates. */
export function listSessions(
  statuses: readonly SpeakerStatus[],
  written: readonly NodeSession[],
): readonly NodeSession[] {
  const asked = new Set(statuses.flatMap(({ node, sessionsUnknown }) => (sessionsUnknown ? [] : [node])))
  const live = statuses.flatMap(listSessionViews).map(toNodeSession)
  return [...live, ...written.filter(({ node }) => !asked.has(node))].toSorted((a, b) => compareText(a.node, b.node))
}

function toNodeSession({ node, session, bfd: reports, nowMs }: SessionView): NodeSession {
  const { name: peer, address, port, state, sinceMs, lostMs, passwordChangedMs } = session
  const { lastError, failure, blockedFamilies, restartRisk } = session
  const { authentication } = session.transport
  const details = {
    sinceMs,
    lostMs,
    passwordChangedMs,
    authentication,
    lastError,
    failure,
    blockedFamilies,
    restartRisk,
  }

  const bfdStates = [...(session.bfd === undefined ? [] : [session.bfd]), ...reports.map((report) => report.state)]
  const bfd = bfdStates.find((one) => one !== "up") ?? bfdStates[0]
  const refusesEcho = reports.some((report) => report.refusesEcho) || undefined
  const bfdPortTaken = reports.some((report) => report.portTaken) || undefined
  return omitUndefined({ node, nowMs, peer, address, port, state, bfd, bfdPortTaken, refusesEcho, ...details })
}

const states: Readonly<Record<string, NodeSession["state"]>> = {
  Established: "established",
  OpenConfirm: "open-confirm",
  OpenSent: "open-sent",
  Active: "active",
  Connect: "connect",
}

/** Reads a BGPSessionState. A state that this version does not know counts as idle. */
export function parseSessionState(object: JsonObject): NodeSession {
  const status = getObjectAt(object, "status")
  const readText = (field: string) => asString(status[field]) || undefined
  const bfd = readText("bfdStatus")
  return omitUndefined({
    node: asString(status["node"]),
    peer: asString(status["peerName"]),
    address: asString(status["peer"]),
    state: states[asString(status["bgpStatus"])] ?? "idle",
    sinceMs: Date.parse(asString(status["establishedSince"])) || undefined,
    bfd: bfd === "N/A" ? undefined : bfd,
    lastError: readText("lastError"),
    restartRisk: readText("restartRisk"),
    failure: readFailure(status),
    blockedFamilies: asArray(status["blockedFamilies"]).filter(isObject).flatMap(readBlockedFamily),
  })
}

function readBlockedFamily({ family, reason: given }: JsonObject): readonly BlockedFamily[] {
  const reason = familyObstacles.find((known) => known === given)
  return reason && (family === "ipv4" || family === "ipv6") ? [{ family, reason }] : []
}

function readFailure({ failure, notification, notificationTime }: JsonObject): SessionFailure | undefined {
  const kind = failureKinds.find((known) => known === failure)
  if (kind === undefined || !isObject(notification)) return kind && { kind }
  return {
    kind,
    notification: omitUndefined({
      direction: notification["direction"] === "sent" ? "sent" : "received",
      code: asNumber(notification["code"]),
      subcode: asNumber(notification["subcode"]),
      atMs: Date.parse(asString(notificationTime)) || undefined,
    }),
  }
}
