import type { Ip } from "../../protocols/ip.ts"

/** A host that has asked for one address, as clients and routers do before they send anything to it, and every minute or so. */
export interface Asker {
  readonly ip: Ip
  readonly mac: string
  readonly atMs: number
}

export interface HeardAsker extends Omit<Asker, "atMs"> {
  /** The address that the host has asked for. */
  readonly address: Ip
  readonly lastAgoMs: number
}

/** By the address that was asked for; the newest last. */
export type Askers = ReadonlyMap<Ip, readonly Asker[]>

/** How many hosts are remembered for each address. One of them is the speaker that checks reachability. */
export const askersKept = 8

/** Adds the newer requests in `more`. An address that no host has asked for since keeps its list. */
export function addAskers(known: Map<Ip, readonly Asker[]>, more: Askers): void {
  for (const [address, newer] of more) {
    const older = (known.get(address) ?? []).filter(({ ip }) => !newer.some((one) => one.ip === ip))
    known.set(address, [...older, ...newer].slice(-askersKept))
  }
}

export const askersFor = (askers: Askers, addresses: readonly Ip[], nowMs: number): readonly HeardAsker[] =>
  addresses.flatMap((address) =>
    (askers.get(address) ?? []).map(({ ip, mac, atMs }) => ({
      address,
      ip,
      mac,
      lastAgoMs: Math.round(nowMs - atMs),
    })),
  )
