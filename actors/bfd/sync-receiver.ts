import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { DemuxEntry } from "./demultiplex.ts"
import type { DesiredBfdSession } from "./messages.ts"
import type { ReceivedControlPacket, ReceiveSocketSpec, BfdReceiver } from "./receiver.ts"
import { getMinimumTtl, resolveBfdSession } from "./settings.ts"

interface SessionEntry {
  readonly ref: ActorRef<ReceivedControlPacket>
  readonly desired: DesiredBfdSession
  readonly discriminator: number
}

/** Opens the UDP sockets that the BFD sessions need, and updates the table that matches received packets to sessions. */
export function syncReceiver(receiver: BfdReceiver, sessions: Iterable<SessionEntry>): void {
  const needed: ReceiveSocketSpec[] = []
  const targets: DemuxEntry<ActorRef<ReceivedControlPacket>>[] = []
  for (const { ref, desired, discriminator } of sessions) {
    const plan = resolveBfdSession(desired)
    if (!plan.ok) continue
    const { peer, local } = plan.value
    const { multihop, profile } = desired
    needed.push(getControlSocketSpec(desired))
    if (!multihop) needed.push({ ...getControlSocketSpec(desired), isEcho: true })
    targets.push(
      omitUndefined({
        owner: ref,
        discriminator,
        peer,
        multihop,
        minimumTtl: getMinimumTtl(profile),
        local,
        interface: desired.interface,
        vrf: desired.vrf,
      }),
    )
  }
  receiver.targets = targets
  receiver.listen(needed)
}

/** Returns the socket on which a session receives Control packets. */
export const getControlSocketSpec = ({ peer, multihop, vrf }: DesiredBfdSession): ReceiveSocketSpec =>
  omitUndefined({ family: peer.includes(":") ? "ipv6" : "ipv4", multihop, vrf })
