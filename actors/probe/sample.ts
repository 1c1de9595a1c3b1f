import { omitUndefined } from "../../common/omit-undefined.ts"
import type { PortProbeResult } from "../../diagnosis/observations.ts"
import { getIpFamily } from "../../protocols/ip.ts"
import type { ProbeContext, ProbeLink } from "./context.ts"
import { type HandshakeTarget, openHandshakeProber } from "./handshakes.ts"

/** Clients rarely send more, even where the nodes use jumbo frames. */
const ethernetMtu = 1_500
/** The bytes of the IP and TCP headers. */
const headerBytes = { ipv4: 40, ipv6: 60 }
/** The proxy chooses an endpoint for each SYN, so a single one shows only one of the ways. */
const sampleSize = 8

/**
 * Probes a TCP port again, to tell a port that fails sometimes from one that always does. If none of these SYNs fails, looks
 * for an MTU black hole, with SYNs that are as large as a client's largest segment.
 * @param first The result of the port's first probe.
 */
export async function samplePort(
  link: ProbeLink,
  target: HandshakeTarget,
  first: Pick<PortProbeResult, "outcome" | "mss">,
  { environment, subject }: ProbeContext,
): Promise<Pick<PortProbeResult, "sample" | "lostBytes">> {
  const family = getIpFamily(target.destination)
  const opened = openHandshakeProber(link, family, environment)
  if (!opened.ok) return {}

  const send = (count: number, dataBytes: number) =>
    Promise.all(Array.from({ length: count }, () => opened.value.probe({ ...target, dataBytes })))
  const countFailed = (results: readonly Pick<PortProbeResult, "outcome">[]) =>
    results.filter(({ outcome }) => outcome !== "accepted").length
  const hasChoice = new Set(subject.endpoints.map(({ address }) => address)).size > 1

  try {
    const sample = hasChoice
      ? { sent: sampleSize + 1, failed: countFailed([first, ...(await send(sampleSize, 0))]) }
      : undefined
    if (first.mss === undefined || sample?.failed) return omitUndefined({ sample })

    const full = Math.min(first.mss, Math.min(link.mtu ?? ethernetMtu, ethernetMtu) - headerBytes[family])
    const count = hasChoice ? sampleSize : 1
    // An ICMP error is no loss, because the client then sends smaller packets.
    const losesLarge = async () => (await send(count, full)).some(({ outcome }) => outcome === "silent")
    // The small SYNs rule out chance and a firewall that drops every SYN with data, and the second large ones a short outage.
    const isLost =
      (await losesLarge()) && countFailed(await send(hasChoice ? 3 * count : 1, 1)) === 0 && (await losesLarge())
    return omitUndefined({ sample, lostBytes: isLost ? full + headerBytes[family] : undefined })
  } finally {
    opened.value.close()
  }
}
