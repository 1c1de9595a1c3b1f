import { networkInterfaces } from "node:os"
import type { NegotiatedReport } from "../../../actors/session/messages.ts"
import type { IpFamily } from "../../../protocols/ip.ts"
import type { SeenRoute } from "./router.ts"
import { prefixesOf } from "./variants.ts"
import type { Session } from "./testbed.ts"

/** `works`, or what the peer lacks. */
export type Outcome = { readonly works: true } | { readonly lacks: string }
export const works: Outcome = { works: true }

export const established = (session: Session): Promise<unknown> =>
  session.until("established", () => session.report()?.state === "established")

export const agreed = (session: Session, so: (agreed: NegotiatedReport) => boolean): Promise<unknown> =>
  session.until("agreed", () => {
    const { negotiated: agreed } = session.report() ?? {}
    return agreed !== undefined && so(agreed)
  })

/** Waits until the router has a route of the family with the expected attributes. */
export async function arrives(
  session: Session,
  family: IpFamily,
  so: (route: SeenRoute) => boolean,
  which: "stay" | "go" = "stay",
): Promise<Outcome> {
  const prefix = prefixesOf(session.neighbor)[which][family === "ipv4" ? 0 : 1]
  await session.until(`route ${prefix}`, () => session.route(prefix) !== undefined)
  let seen = session.route(prefix)
  await session
    .until(
      `route ${prefix} as sent: ${so.toString()}`,
      () => {
        seen = session.route(prefix)
        return seen !== undefined && so(seen)
      },
      5_000,
    )
    .catch((error: unknown) => {
      throw new Error(`${JSON.stringify(seen)}: ${String(error)}`, { cause: error })
    })
  return works
}

/** Returns a `lacks` outcome if the peer's OPEN does not offer the capability. */
export function lacksIn(session: Session, code: number, what: string): Outcome | undefined {
  const { received } = session.report() ?? {}
  if (received === undefined) throw new Error("no OPEN was received")
  return received.some((one) => one.code === code)
    ? undefined
    : { lacks: `peer has no ${what}: capability ${code} is not in its OPEN` }
}

/** Returns true if the address belongs to the session's link. */
export function addressed({ router, neighbor }: Session, address: string): boolean {
  const { devices } = router.site
  const device = neighbor.link === "ipv6" ? devices.ipv6.ours : devices.both.ours
  return networkInterfaces()[device]?.some((one) => address.includes(one.address)) ?? false
}
