import { getIpFamily } from "../../protocols/ip.ts"
import type { ProbeContext, ProbeLink } from "./context.ts"
import { type HandshakeTarget, openHandshakeProber } from "./handshakes.ts"

/** Clients rarely send more, even where the nodes use jumbo frames. */
const ethernetMtu = 1_500
/** The bytes of the IP and TCP headers. */
const headerBytes = { ipv4: 40, ipv6: 60 }

/**
 * Looks for an MTU black hole on the way to an open port, with a SYN that is as large as a client's largest segment.
 * @param mss The Maximum Segment Size that the server has announced.
 * @returns The size of the IP packet that was lost, or undefined if no loss can be put down to its size.
 */
export async function findLostSize(
  link: ProbeLink,
  target: HandshakeTarget,
  mss: number,
  { environment }: ProbeContext,
): Promise<number | undefined> {
  const family = getIpFamily(target.destination)
  const full = Math.min(mss, Math.min(link.mtu ?? ethernetMtu, ethernetMtu) - headerBytes[family])
  const opened = openHandshakeProber(link, family, environment)
  if (!opened.ok) return undefined
  const send = async (dataBytes: number) => (await opened.value.probe({ ...target, dataBytes })).outcome
  try {
    // An ICMP error is no loss, because the client then sends smaller packets. The small SYN rules out a firewall that drops
    // every SYN with data, and the second large one a short outage.
    const isLost = (await send(full)) === "silent" && (await send(1)) === "accepted" && (await send(full)) === "silent"
    return isLost ? full + headerBytes[family] : undefined
  } finally {
    opened.value.close()
  }
}
