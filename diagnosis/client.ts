import { elapsed } from "../common/elapsed.ts"
import { familyOf, type Ip, parseIp } from "../protocols/ip.ts"
import type { Known } from "./known.ts"
import { answersTo } from "./seen.ts"

/** The client for which `troupe diagnose` looks at the way back. */
export interface Client {
  readonly address: Ip
  /** How the client was found. Sentences about the client end with this text. Empty: somebody has named the client. */
  readonly found: string
}

/** A client that asked longer ago may be gone. */
const latelyMs = 10 * 60_000

/** The client that was named, or the client that asked for the address last. `none`: why no client is known. */
export function clientOf(known: Known): Client | { readonly none: string } {
  if (known.client !== undefined) return { address: known.client, found: "" }
  if (known.announced.layer2 === undefined)
    return { none: "speakers do not know clients behind a router; name one with --from" }
  const routers = new Set(
    answersTo(known, "wayBack").flatMap(({ seen }) =>
      seen.arriving.flatMap(({ sources }) => sources.flatMap(({ gateway }) => gateway ?? [])),
    ),
  )
  const asked = answersTo(known, "clients")
    .flatMap(({ seen }) => seen)
    .flatMap(({ client, lastAgoMs }) => {
      const address = parseIp(client)
      return address === undefined || familyOf(address) !== "ipv4" || lastAgoMs > latelyMs
        ? []
        : [{ address, lastAgoMs }]
    })
  const last = asked.find(({ address }) => !routers.has(address))
  if (last !== undefined)
    return { address: last.address, found: `, which asked for the address ${elapsed(last.lastAgoMs)} ago` }
  const [router] = asked
  return {
    none:
      router === undefined
        ? "no client has asked for the address by ARP lately; name one with --from"
        : `only the router ${router.address} has asked for the address lately; name a client behind it with --from`,
  }
}
