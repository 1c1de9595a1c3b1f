import { routerPort } from "./generate.ts"

/** The command that prints the BGP and BFD Control packets that the router receives. */
export const captureCommand = [
  ..."tcpdump -i any -Q in -lntv -s 128 --immediate-mode".split(" "),
  `tcp dst port ${routerPort} or udp dst port 3784 or udp dst port 4784`,
]

/**
 * Returns the distinct values of the IP header fields on a link, as properties such as `headers.bgp.ttl`. It leaves out TCP
 * segments without SYN or data, because the kernel also sends those for a socket that is gone.
 */
export function readHeaders(capture: string, link: string): Readonly<Record<string, string>> {
  const seen = new Map<string, Set<string>>()
  // tcpdump indents the further lines of a packet. The last packet may be incomplete.
  for (const packet of capture.split(/\n(?=\S)/).slice(0, -1)) {
    const isTcp = packet.includes("TCP (6)")
    if (!packet.startsWith(`${link} `) || (isTcp && !/Flags \[S\]|Flags \[P\.\]/.test(packet))) continue
    const fields = {
      ttl: /(?:ttl|hlim) (\d+)/.exec(packet)?.[1],
      // tcpdump omits a Traffic Class of 0. The lowest two bits are ECN.
      dscp: Number(/(?:tos|class) (0x\w+)/.exec(packet)?.[1] ?? 0) >> 2,
      dontFragment: packet.includes("flags [DF]"),
    }
    for (const [field, value] of Object.entries(fields)) {
      const property = `headers.${isTcp ? "bgp" : "bfd"}.${field}`
      seen.set(property, (seen.get(property) ?? new Set()).add(String(value)))
    }
  }
  return Object.fromEntries([...seen].map(([property, values]) => [property, [...values].sort().join()]))
}
