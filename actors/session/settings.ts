import { isDeepStrictEqual } from "node:util"
import type { SessionConfig } from "../../protocols/bgp/session.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { familyOf, type Ip, parseIp } from "../../protocols/ip.ts"
import { err, ok, type Result } from "../../common/result.ts"
import type { Network, TcpTarget } from "../../supervision/environment.ts"
import type { SessionSettings } from "./messages.ts"
import { targetOf } from "./transport.ts"

export type RetryWaits = SessionConfig["retry"]
/** MetalLB's: at once, then 1, 2, 4 … 120 seconds. */
export const defaultRetry: RetryWaits = { firstMs: 1_000, maxMs: 120_000 }

/** After failures, a passive session refuses its peer for this time at most. */
const longestShutMs = 8_000

export interface Plan {
  readonly session: SessionConfig
  readonly target: TcpTarget
}

/** What the settings mean for the session and its connection, or why they cannot work. The error contains no secret. */
export function planOf(settings: SessionSettings, retry: RetryWaits, network: Network): Result<Plan, string> {
  const { myASN, peerASN, holdSeconds, keepaliveSeconds, connectSeconds, routerId, fallbackRouterId } = settings
  const target = targetOf(settings, network)
  if (!target.ok) return target
  if (routerId !== undefined && !isIpv4(routerId)) return err(`router id "${routerId}" is no dotted quad`)
  // RFC 4271 §8.2.1.4: ConnectRetryTime, always the same.
  const connectMs = connectSeconds === undefined ? undefined : connectSeconds * 1000
  const passive = settings.passive === true
  return ok({
    session: omitUndefined({
      myASN,
      peerASN,
      holdSeconds,
      // A passive session does not connect by itself. So its peer is not refused for long.
      retry: passive
        ? { firstMs: retry.firstMs, maxMs: Math.min(retry.maxMs, longestShutMs) }
        : connectMs === undefined
          ? retry
          : { firstMs: connectMs, maxMs: connectMs },
      passive: passive || undefined,
      keepaliveSeconds,
      routerId: routerId as Ip | undefined,
      fallbackId: fallbackRouterId as Ip | undefined,
    }),
    target: target.value,
  })
}

function isIpv4(text: string): boolean {
  const ip = parseIp(text)
  return ip !== undefined && ip === text && familyOf(ip) === "ipv4"
}

export const sameSettings = (a: SessionSettings, b: SessionSettings): boolean => isDeepStrictEqual(a, b)

export const sameRouter = (a: SessionSettings, b: SessionSettings): boolean =>
  a.address === b.address && a.interface === b.interface && a.vrf === b.vrf

/** What both sign their packets with. */
export const sameKeys = (a: SessionSettings, b: SessionSettings): boolean =>
  a.password === b.password && isDeepStrictEqual(a.authentication, b.authentication)
