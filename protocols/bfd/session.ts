import { bfdDiagnostics } from "./iana.ts"
import type { BfdPacket, BfdState } from "./packet.ts"
import { countEchoLosses, maxLosses, refusesEcho } from "./peer-echo.ts"
import type { RemoteState, BfdSession, BfdSettings } from "./state.ts"
import {
  getSlowTxIntervalUs,
  computeDetectionTimeUs,
  computeEchoIntervalUs,
  applyJitterMs,
  remoteDetectionUs,
  computeTxIntervalUs,
} from "./timing.ts"

/*
 * The BFD state machine in asynchronous mode (RFC 5880 §6). It does no I/O: it takes events and returns effects.
 *
 *              peer: down            peer: init, up
 *    down ─────────────────► init ─────────────────► up
 *     │ ▲                     │                       │
 *     │ └─ detection time ────┴── detection time, ────┘
 *     └──── peer: init ─────────► peer: down,  (up)
 *                                 admin-down, echo lost
 */

/** An input of the BFD state machine. */
export type BfdEvent =
  /** Starts the session, initially or after `disable`. */
  | { readonly kind: "enable" }
  /** Takes the session to AdminDown and signals that to the peer (RFC 5880 §6.8.16). */
  | { readonly kind: "disable" }
  /** Continues, in place of `enable`, a session that was Up when its owner crashed. The peer notices nothing. */
  | { readonly kind: "resume"; readonly remote: RemoteState; readonly refusesEcho?: true | undefined }
  | { readonly kind: "settings"; readonly settings: BfdSettings }
  | { readonly kind: "received"; readonly packet: BfdPacket }
  | { readonly kind: "echo-received"; readonly sequence: number }
  | { readonly kind: "timer"; readonly timer: BfdTimer }

/** The timers of a session: transmission and detection of Control packets, and transmission of Echo packets. */
export type BfdTimer = "transmit" | "detect" | "echo"

/** An action that the caller of `stepBfd` must perform. */
export type BfdEffect =
  | { readonly kind: "send"; readonly packet: BfdPacket }
  | { readonly kind: "send-echo"; readonly sequence: number }
  /** Starts the named timer, and replaces it if it is already running. */
  | { readonly kind: "set-timer"; readonly timer: BfdTimer; readonly afterMs: number }
  | { readonly kind: "cancel-timer"; readonly timer: BfdTimer }
  | { readonly kind: "state-changed"; readonly from: BfdState; readonly to: BfdState }

type StepResult = readonly [BfdSession, readonly BfdEffect[]]

/** State transitions by local state (row) and remote state (column), from RFC 5880 §6.8.6. An empty cell keeps the state. */
const table: { readonly [S in BfdState]: { readonly [P in BfdState]?: BfdState } } = {
  "admin-down": {},
  down: { down: "init", init: "up" },
  init: { "admin-down": "down", init: "up", up: "up" },
  up: { "admin-down": "down", down: "down" },
}

/** A returned Echo packet is accepted only if it is among this many most recently sent ones. */
const echoWindow = 64

/** Creates a session in the AdminDown state. It stays there until an `enable` event. */
export const createBfdSession = (settings: BfdSettings, localDiscriminator: number): BfdSession => ({
  settings,
  localDiscriminator,
  state: "admin-down",
  diagnostic: bfdDiagnostics.none,
  desiredMinTxUs: getSlowTxIntervalUs(settings),
  requiredMinRxUs: settings.requiredMinRxUs,
  transmitUs: getSlowTxIntervalUs(settings),
  receiveUs: settings.requiredMinRxUs,
  poll: "none",
  pacedUs: 0,
  echo: { isActive: false, sequence: 0, hasReturned: false, unanswered: 0 },
})

/**
 * Applies an event to the BFD state machine. Returns the updated session and the actions that the caller must perform. `random`
 * is a random unsigned 32-bit integer, used for timer jitter.
 */
export function stepBfd(session: BfdSession, event: BfdEvent, random: number): StepResult {
  switch (event.kind) {
    case "enable":
      return session.state === "admin-down"
        ? changeState(forgetRemote(session), "down", bfdDiagnostics.none, random)
        : [session, []]
    case "disable":
      if (session.state === "admin-down") return [session, []]
      return chain(changeState(session, "admin-down", bfdDiagnostics.administrativelyDown, random), (next) => [
        next,
        [cancel("detect")],
      ])
    case "resume": {
      // This starts a Poll Sequence, in case the crash interrupted one.
      const { desiredMinTxUs, requiredMinRxUs } = session.settings
      const refusal = event.refusesEcho && { peerEcho: { losses: maxLosses, upUs: 0 } }
      const up = advertise(
        { ...session, ...refusal, state: "up", remote: event.remote },
        desiredMinTxUs,
        requiredMinRxUs,
      )
      return chain(transmit(up, random), restartDetectionTimer, adjustEcho)
    }
    case "settings":
      return changeSettings(session, event.settings, random)
    case "received":
      return onPacket(session, event.packet, random)
    case "echo-received":
      return onEchoReturned(session, event.sequence)
    case "timer":
      return onTimer(session, event.timer, random)
    default:
      return event satisfies never
  }
}

function onTimer(session: BfdSession, timer: BfdTimer, random: number): StepResult {
  switch (timer) {
    case "transmit":
      return transmit({ ...session, pacedUs: 0 }, random)
    case "detect": {
      // The remote discriminator is cleared after a Detection Time, in any state (RFC 5880 §6.8.1).
      const withoutRemote = forgetRemote(session)
      if (session.state === "down" || session.state === "admin-down") return pace(withoutRemote, random)
      return changeState(withoutRemote, "down", bfdDiagnostics.detectionTimeExpired, random)
    }
    case "echo": {
      // Packets are counted instead of time, so that a pause of this process is not held against the path (§6.8.5).
      const { isActive, hasReturned, unanswered } = session.echo
      const isLost = isActive && hasReturned && unanswered >= session.settings.detectMultiplier
      return isLost ? changeState(session, "down", bfdDiagnostics.echoFailed, random) : sendEcho(session)
    }
    default:
      return timer satisfies never
  }
}

/** Processes a Control packet that has been matched to this session (RFC 5880 §6.8.6). */
function onPacket(before: BfdSession, packet: BfdPacket, random: number): StepResult {
  const session = endPollSequence({ ...countEchoLosses(before, packet), remote: toRemoteState(packet) }, packet.final)
  // RFC 5880 §6.8.6: "If bfd.SessionState is AdminDown, discard the packet."
  if (session.state === "admin-down") return pace(session, random)
  const to = table[session.state][packet.state]
  const moved =
    to === undefined
      ? pace(session, random)
      : changeState(session, to, to === "down" ? bfdDiagnostics.neighborSignaledDown : bfdDiagnostics.none, random)
  return chain(
    moved,
    restartDetectionTimer,
    adjustEcho,
    // Answer a BFD packet that has the Poll bit at once, with a packet that has the Final bit (RFC 5880 §6.8.7).
    (next) => [next, packet.poll ? [send(next, "final")] : []],
  )
}

const toRemoteState = (packet: BfdPacket): RemoteState => ({
  discriminator: packet.myDiscriminator,
  state: packet.state,
  diagnostic: packet.diagnostic,
  demand: packet.demand,
  detectMultiplier: packet.detectMultiplier,
  desiredMinTxUs: packet.desiredMinTxUs,
  requiredMinRxUs: packet.requiredMinRxUs,
  requiredMinEchoRxUs: packet.requiredMinEchoRxUs,
})

/** Applies the new intervals when the Final bit arrives (RFC 5880 §6.5). */
function endPollSequence(session: BfdSession, final: boolean): BfdSession {
  if (!final || session.poll === "none") return session
  if (session.poll === "repeat") return { ...session, poll: "sent" }
  return { ...session, poll: "none", transmitUs: session.desiredMinTxUs, receiveUs: session.requiredMinRxUs }
}

/** Changes the state and sends a Control packet at once (RFC 5880 §6.8.7). */
function changeState(session: BfdSession, to: BfdState, diagnosticCode: number, random: number): StepResult {
  const { state: from, settings } = session
  const changed = { ...session, state: to, diagnostic: diagnosticCode }
  const next =
    to === "up"
      ? advertise(changed, settings.desiredMinTxUs, settings.requiredMinRxUs)
      : advertise(changed, getSlowTxIntervalUs(settings), settings.requiredMinRxUs)
  return chain([next, [{ kind: "state-changed", from, to }]], (now) => transmit(now, random), adjustEcho)
}

function changeSettings(before: BfdSession, settings: BfdSettings, random: number): StepResult {
  const desired = before.state === "up" ? settings.desiredMinTxUs : getSlowTxIntervalUs(settings)
  // Reset `hasReturned` while echo mode is off, so that loss detection resumes only after a new Echo packet has returned.
  const echo = settings.echoIntervalUs === undefined ? { ...before.echo, hasReturned: false } : before.echo
  const session = advertise({ ...before, settings, echo }, desired, settings.requiredMinRxUs)
  if (hasSameParameters(before, session) && before.settings.passive === settings.passive) return adjustEcho(session)
  return chain(transmit(session, random), adjustEcho)
}

const hasSameParameters = (a: BfdSession, b: BfdSession): boolean =>
  a.desiredMinTxUs === b.desiredMinTxUs &&
  a.requiredMinRxUs === b.requiredMinRxUs &&
  a.settings.detectMultiplier === b.settings.detectMultiplier &&
  a.settings.requiredMinEchoRxUs === b.settings.requiredMinEchoRxUs

/**
 * Advertises new intervals to the peer (RFC 5880 §6.8.3). While the session is Up, a longer transmit interval or a shorter
 * receive interval takes effect only after the Poll Sequence. Other changes apply immediately.
 */
function advertise(session: BfdSession, desiredMinTxUs: number, requiredMinRxUs: number): BfdSession {
  const advertised = { ...session, desiredMinTxUs, requiredMinRxUs }
  if (session.state !== "up")
    return { ...advertised, poll: "none", transmitUs: desiredMinTxUs, receiveUs: requiredMinRxUs }
  if (session.desiredMinTxUs === desiredMinTxUs && session.requiredMinRxUs === requiredMinRxUs) return advertised
  return {
    ...advertised,
    poll: session.poll === "none" ? "sent" : "repeat",
    transmitUs: Math.min(session.transmitUs, desiredMinTxUs),
    receiveUs: Math.max(session.receiveUs, requiredMinRxUs),
  }
}

/** Sends a packet and schedules the next, unless periodic transmission is forbidden. */
function transmit(session: BfdSession, random: number): StepResult {
  if (!canTransmit(session)) return pace(session, random)
  const paced = startPacing(session, random)
  return [paced[0], [send(session, session.poll === "none" ? undefined : "poll"), ...paced[1]]]
}

/** Returns true if periodic Control packets may be sent (RFC 5880 §6.8.7). */
function canTransmit({ settings, state, remote, poll }: BfdSession): boolean {
  if (remote === undefined) return !settings.passive
  if (remote.requiredMinRxUs === 0) return false
  return !(remote.demand && state === "up" && remote.state === "up" && poll === "none")
}

/**
 * Starts, restarts or cancels the timer for periodic Control packets. A shorter transmit interval takes effect immediately. A
 * longer one takes effect after the next packet.
 */
function pace(session: BfdSession, random: number): StepResult {
  if (!canTransmit(session)) return [{ ...session, pacedUs: 0 }, session.pacedUs === 0 ? [] : [cancel("transmit")]]
  const isDue = session.pacedUs === 0 || computeTxIntervalUs(session) < session.pacedUs
  return isDue ? startPacing(session, random) : [session, []]
}

function startPacing(session: BfdSession, random: number): StepResult {
  const pacedUs = computeTxIntervalUs(session)
  const afterMs = applyJitterMs(pacedUs, session.settings.detectMultiplier, random)
  return [{ ...session, pacedUs }, [{ kind: "set-timer", timer: "transmit", afterMs }]]
}

function restartDetectionTimer(session: BfdSession): StepResult {
  const timeUs = computeDetectionTimeUs(session)
  return [session, timeUs === undefined ? [] : [{ kind: "set-timer", timer: "detect", afterMs: timeUs / 1000 }]]
}

function forgetRemote(session: BfdSession): BfdSession {
  const { remote: _, ...withoutRemote } = session
  return withoutRemote
}

/** How long the peer is asked to wait for a session that restarts. A thread needs about a second on a busy node. */
const holdUs = 5_000_000

/**
 * Returns a packet that stretches the peer's Detection Time until the next packet, so that the session can restart meanwhile.
 * A new Detect Mult needs no Poll Sequence (RFC 5880 §6.8.12).
 */
export function buildHoldPacket(session: BfdSession): BfdPacket {
  const needed = Math.min(255, Math.ceil(holdUs / computeTxIntervalUs(session)))
  return { ...buildPacket(session, undefined), detectMultiplier: Math.max(needed, session.settings.detectMultiplier) }
}

type Bit = "poll" | "final" | undefined

const send = (session: BfdSession, bit: Bit): BfdEffect => ({ kind: "send", packet: buildPacket(session, bit) })

function buildPacket(session: BfdSession, bit: Bit): BfdPacket {
  const { settings, state, remote } = session
  return {
    diagnostic: session.diagnostic,
    state,
    poll: bit === "poll",
    final: bit === "final",
    controlPlaneIndependent: false,
    demand: false,
    detectMultiplier: settings.detectMultiplier,
    myDiscriminator: session.localDiscriminator,
    yourDiscriminator: remote?.discriminator ?? 0,
    desiredMinTxUs: session.desiredMinTxUs,
    requiredMinRxUs: session.requiredMinRxUs,
    requiredMinEchoRxUs: refusesEcho(session) ? 0 : (settings.requiredMinEchoRxUs ?? 0),
  }
}

/** Starts or stops the Echo function (RFC 5880 §6.8.9). */
function adjustEcho(session: BfdSession): StepResult {
  const isActive = computeEchoIntervalUs(session) !== undefined
  if (isActive === session.echo.isActive) return [session, []]
  const next = { ...session, echo: { ...session.echo, isActive, unanswered: 0 } }
  return isActive ? sendEcho(next) : [next, [cancel("echo")]]
}

function sendEcho(session: BfdSession): StepResult {
  const intervalUs = computeEchoIntervalUs(session)
  if (intervalUs === undefined) return [session, []]
  const sequence = (session.echo.sequence + 1) >>> 0
  return [
    { ...session, echo: { ...session.echo, sequence, unanswered: session.echo.unanswered + 1 } },
    [
      { kind: "send-echo", sequence },
      { kind: "set-timer", timer: "echo", afterMs: intervalUs / 1000 },
    ],
  ]
}

function onEchoReturned(session: BfdSession, sequence: number): StepResult {
  const age = (session.echo.sequence - sequence) >>> 0
  if (!session.echo.isActive || age >= echoWindow) return [session, []]
  return [{ ...session, echo: { ...session.echo, hasReturned: true, unanswered: 0 } }, []]
}

/** Returns how long a closing session keeps sending AdminDown (RFC 5880 §6.8.16), or 0 if the peer is silent. */
export const adminDownLingerMs = (session: BfdSession): number => (remoteDetectionUs(session) ?? 0) / 1000

const cancel = (timer: BfdTimer): BfdEffect => ({ kind: "cancel-timer", timer })

function chain(first: StepResult, ...rest: readonly ((session: BfdSession) => StepResult)[]): StepResult {
  let [session, effects] = first
  for (const next of rest) {
    const [after, more] = next(session)
    session = after
    effects = [...effects, ...more]
  }
  return [session, effects]
}
