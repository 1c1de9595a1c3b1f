import { encodeRouterAdvertisement } from "../../protocols/ndp/router-advertisement.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { DesiredBgpPeer } from "./messages.ts"
import { describeNetworkError } from "./network-error.ts"
import { isUnnumbered } from "./transport.ts"

/** The interface on which to send Router Advertisements. FRR discovers unnumbered neighbors through them. */
export interface RouterAdvertiserConfig {
  readonly device: string
}

export interface RouterAdvertiserMessage {
  readonly kind: "advertise"
}

interface AdvertiserState {
  readonly device: string
  /** How many of the initial Router Advertisements, which use a short interval, have been sent. A send error resets the count. */
  readonly sent: number
  /** The last send error. It is logged once. */
  readonly error?: string
}

/**
 * The number of Router Advertisements that are first sent at a short interval: MAX_INITIAL_RTR_ADVERTISEMENTS (RFC 4861 §6.2.4,
 * §10).
 */
const initialAdvertisements = 3
/** The interval between the first few Router Advertisements: MIN_DELAY_BETWEEN_RAS (RFC 4861 §10). */
const initialIntervalMs = 3_000
/** The minimum interval between periodic Router Advertisements (MinRtrAdvInterval, RFC 4861 §6.2.1). */
const minIntervalMs = 7_500
const maxIntervalMs = 10_000
/** The delay before a Router Advertisement is retried while the link is down or its address is tentative. */
const retryMs = 1_000

export const routerAdvertiserActor: Actor<RouterAdvertiserConfig, AdvertiserState, RouterAdvertiserMessage> = {
  kind: "router-advertiser",
  start: ({ device }, context) => advertise({ device, sent: 0 }, context),
  receive: (state, _message, context) => advertise(state, context),
}

function advertise(state: AdvertiserState, context: ActorContext<RouterAdvertiserMessage>): AdvertiserState {
  const { device } = state
  const { network, random } = context.environment
  const outcome = network.sendToAllNodes?.(device, encodeRouterAdvertisement())
  if (outcome === undefined) return state

  const scheduleNext = (delayMs: number): void => context.timers.set("retry", delayMs, { kind: "advertise" })
  if (!outcome.ok) {
    const error = describeNetworkError(outcome.error)
    if (error !== state.error) {
      context.log.warn("cannot send Router Advertisements to unnumbered BGP peers", {
        op: "advertiseRouter",
        device,
        error,
      })
    }
    scheduleNext(retryMs)
    // Reset the count. The next Router Advertisements then use the short initial interval, so routers find this node quickly.
    return { device, sent: 0, error }
  }

  if (state.sent === 0) {
    context.log.info("sending Router Advertisements so that unnumbered BGP peers can discover this node", {
      op: "advertiseRouter",
      device,
    })
  }

  const sent = Math.min(state.sent + 1, initialAdvertisements)
  const spreadMs = (random.u32() / 2 ** 32) * (maxIntervalMs - minIntervalMs)
  scheduleNext(sent < initialAdvertisements ? initialIntervalMs : minIntervalMs + spreadMs)
  return { device, sent }
}

/** The actors that send IPv6 Router Advertisements, by interface name. */
export type RouterAdvertisers = ReadonlyMap<string, ActorRef<RouterAdvertiserMessage>>

/** Runs one Router Advertisement actor per interface that has an unnumbered BGP peer. Stops the actors of other interfaces. */
export function syncAdvertisers<M>(
  advertisers: RouterAdvertisers,
  peers: readonly DesiredBgpPeer[],
  context: ActorContext<M>,
): RouterAdvertisers {
  if (context.environment.network.sendToAllNodes === undefined) return advertisers
  const devices = new Set(peers.flatMap(({ session }) => (isUnnumbered(session) ? [session.address] : [])))
  const next = new Map<string, ActorRef<RouterAdvertiserMessage>>()
  for (const [device, ref] of advertisers) {
    if (devices.has(device)) next.set(device, ref)
    else context.stop(ref)
  }
  for (const device of devices) {
    // The colon prevents a clash with the IDs of the peer actors, which are BGPPeer names.
    const spec = { id: `advertiser:${device}`, actor: routerAdvertiserActor, config: { device } }
    if (!next.has(device)) next.set(device, context.spawn(spec))
  }
  return next
}
