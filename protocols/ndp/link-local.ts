import { type Ip, ipFromBytes } from "../ip.ts"

/** Returns the modified EUI-64 link-local address of a MAC (RFC 4291 Appendix A). Some hosts use a random one instead. */
export function deriveLinkLocalAddress(mac: Uint8Array): Ip {
  const [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0] = mac
  return ipFromBytes(Uint8Array.of(0xfe, 0x80, 0, 0, 0, 0, 0, 0, a ^ 2, b, c, 0xff, 0xfe, d, e, f)) as Ip
}
