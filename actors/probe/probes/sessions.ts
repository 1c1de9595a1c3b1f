import type {
  ConnectionAttempt,
  ProbeResult,
  BgpPortProbeResults,
  ObservedBgpSession,
  BgpSessionsProbeResult,
} from "../../../diagnosis/observations.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { getIpFamily } from "../../../protocols/ip.ts"
import type { Environment } from "../../../supervision/environment.ts"
import type { BgpSessionReport } from "../../session/messages.ts"
import { openHandshakeProber, type HandshakeTarget } from "../handshakes.ts"
import { toProbeFailure, type ProbeLink, type ProbeContext, toProbeSystemError, toProbeSuccess } from "../context.ts"
import { resolveNextHopMac, findRouterPath, type RouterPath, selectSourceAddress } from "../router-path.ts"
import { findAlternateSource, type AddressPair } from "../alternate-source.ts"

const maxSessions = 16
/** A TCP port that should be closed on any BGP peer. It is probed for comparison with the BGP port. */
const closedPort = 1790

/** Reports each BGP session, and probes the peers of those that are down. */
export async function probeSessions(context: ProbeContext): Promise<ProbeResult<BgpSessionsProbeResult>> {
  const { sessions } = context.subject
  if (sessions.length === 0) return toProbeFailure("not-applicable", "this node has no BGP peer")
  const observed = await Promise.all(sessions.slice(0, maxSessions).map((session) => probeSession(session, context)))
  return toProbeSuccess({ sessions: observed })
}

async function probeSession(session: BgpSessionReport, context: ProbeContext): Promise<ObservedBgpSession> {
  const { name, address, port, state, sinceMs, lostMs, passwordChangedMs, lastError, failure, transport } = session
  return omitUndefined({
    peer: name,
    address,
    port,
    state,
    sinceMs,
    lostMs,
    passwordChangedMs,
    authentication: transport.authentication,
    vrf: transport.vrf,
    lastError,
    failure,
    attempts:
      state === "established" || failure?.kind === "unresolved"
        ? undefined
        : await probePeer(findRouterPath(session, context), port, context),
  })
}

async function probePeer(
  path: ProbeResult<RouterPath>,
  port: number,
  context: ProbeContext,
): Promise<BgpPortProbeResults> {
  const failAll = (reason: ProbeResult<never>): BgpPortProbeResults => ({
    unsigned: reason,
    fromOtherAddress: reason,
    toClosedPort: reason,
  })

  if (!("observation" in path)) return failAll(path)
  const mac = await resolveNextHopMac(path.observation, context)
  if (!("observation" in mac)) return failAll(mac)

  const { link, peer, gateway } = path.observation
  const source = selectSourceAddress(link, getIpFamily(peer), gateway ?? peer)
  if (source === undefined)
    return failAll(
      toProbeFailure("not-known", `interface ${link.name} has no source address from which to probe the BGP peer`),
    )

  const tryPort = (from: AddressPair, destinationPort: number) =>
    tryHandshake(link, { ...from, port: destinationPort, mac: mac.observation }, context.environment)
  const [unsigned, toClosedPort, fromOtherAddress] = await Promise.all([
    tryPort({ source, destination: peer }, port),
    tryPort({ source, destination: peer }, closedPort),
    findAlternateSource(path.observation, mac.observation, source, context).then(async (pair) => {
      if (pair === undefined)
        return toProbeFailure(
          "not-applicable",
          "cannot test whether the BGP peer expects a password, because the test needs a second source address on this node",
        )
      const result = await tryPort(pair, port)
      return "observation" in result ? toProbeSuccess({ ...result.observation, from: pair.source }) : result
    }),
  ])

  return {
    unsigned,
    toClosedPort:
      "observation" in toClosedPort ? toProbeSuccess({ ...toClosedPort.observation, port: closedPort }) : toClosedPort,
    fromOtherAddress,
  }
}

async function tryHandshake(
  link: ProbeLink,
  target: HandshakeTarget,
  environment: Environment,
): Promise<ProbeResult<ConnectionAttempt>> {
  const handshakes = openHandshakeProber(link, getIpFamily(target.destination), environment)
  if (!handshakes.ok) return toProbeSystemError(handshakes.error)
  const { mac: _, outcome, ...rest } = await handshakes.value.probe(target)
  handshakes.value.close()
  return toProbeSuccess({ ...rest, outcome: outcome === "looped-back" ? "silent" : outcome })
}
