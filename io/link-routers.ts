import type { InterfaceAddress } from "../common/host-network.ts"
import { listAddresses } from "./interfaces.ts"
import { withIcmpv6Socket } from "./link-messages.ts"
import { listNeighbors } from "./neighbors.ts"
import type { SyscallResult } from "./outcome.ts"
import { getInterfaceIndex } from "./system-calls.ts"
import { toNoSuchInterfaceFailure } from "./tcp-options.ts"

/**
 * Returns the address of the router at the other end of an interface, as FRR finds it. That is the other address of an IPv4
 * /30 or /31, or else the link-local address of the most recently confirmed router. The kernel's neighbor table marks each
 * sender of Router Advertisements as a router (RFC 4861 §6.3.4), even if the kernel otherwise ignores the advertisements.
 */
export function discoverRouter(device: string): SyscallResult<string> {
  const index = getInterfaceIndex(device)
  if (index <= 0) return toNoSuchInterfaceFailure(device)
  const own = listAddresses(index)
  if (!own.ok) return own
  const [otherEnd] = own.value.flatMap((address) => findOtherEnd(address) ?? [])
  if (otherEnd !== undefined) return { ok: true, value: otherEnd }

  const solicited = solicit(device, index)
  const found = listNeighbors("ipv6")
  if (!found.ok) return found
  const [router] = found.value
    .filter(({ interfaceIndex, isRouter }) => interfaceIndex === index && isRouter)
    .filter(({ address, state }) => /^fe[89ab][0-9a-f]:/.test(address) && state !== "incomplete" && state !== "failed")
    .sort((a, b) => a.age - b.age)
  if (router !== undefined) return { ok: true, value: router.address }
  if (!solicited.ok) return solicited
  const message = `no Router Advertisement was received on interface "${device}"`
  return { ok: false, error: { code: "EHOSTUNREACH", message } }
}

/** Returns the other host address of an IPv4 /30 or /31 (RFC 3021). */
function findOtherEnd({ address, prefixLength }: InterfaceAddress): string | undefined {
  if (address.includes(":") || (prefixLength !== 30 && prefixLength !== 31)) return undefined
  const hostBits = prefixLength === 31 ? 0b01 : 0b11
  return address.replace(/\d+$/, (lastOctet) => String(Number(lastOctet) ^ hostBits))
}

/** A Router Solicitation (RFC 4861 §4.1). The kernel adds the checksum. */
const routerSolicitation = Uint8Array.of(133, 0, 0, 0, 0, 0, 0, 0)
/**
 * An ICMPv6 Echo Request (RFC 4443 §4.1).
 * It makes a router send a Neighbor Solicitation, which adds the router to the neighbor table.
 */
const echoRequest = Uint8Array.of(128, 0, 0, 0, 0x42, 0x47, 0, 1)

/** Sends a Router Solicitation without waiting for a reply. A router that replies appears in the neighbor table later. */
function solicit(device: string, index: number): SyscallResult<void> {
  return withIcmpv6Socket(device, index, (socket) => {
    // Ping the routers so that Linux learns their MACs.
    // Otherwise, a forwarding host drops Router Advertisements that contain no MAC, such as BIRD's.
    socket.send(echoRequest, "ff02::2")
    return socket.send(routerSolicitation, "ff02::2")
  })
}
