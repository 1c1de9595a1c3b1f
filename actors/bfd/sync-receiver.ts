import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { BfdSessionLookupEntry } from "./demultiplex.ts"
import type { DesiredBfdSession } from "./messages.ts"
import type { ReceivedBfdControlPacket, BfdReceiveSocketSpec, BfdReceiver } from "./receiver.ts"
import { getBfdProfileMinimumTtl, validateAndConvertBfdSettings } from "./settings.ts"

interface SessionEntry {
  readonly ref: ActorRef<ReceivedBfdControlPacket>
  readonly desired: DesiredBfdSession
  readonly discriminator: number
}

/** Opens the UDP sockets that the BFD sessions need, and updates the table that matches received packets to sessions. */
export function reconcileBfdReceiveSockets(receiver: BfdReceiver, sessions: Iterable<SessionEntry>): void {
  const needed: BfdReceiveSocketSpec[] = []
  const targets: BfdSessionLookupEntry<ActorRef<ReceivedBfdControlPacket>>[] = []
  for (const { ref, desired, discriminator } of sessions) {
    const plan = validateAndConvertBfdSettings(desired)
    if (!plan.ok) continue
    const { peer, local } = plan.value
    const { multihop, profile } = desired
    needed.push(getBfdControlSocketSpec(desired))
    if (!multihop) needed.push({ ...getBfdControlSocketSpec(desired), isEcho: true })
    targets.push(
      omitUndefined({
        owner: ref,
        discriminator,
        peer,
        multihop,
        minimumTtl: getBfdProfileMinimumTtl(profile),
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
export const getBfdControlSocketSpec = ({ peer, multihop, vrf }: DesiredBfdSession): BfdReceiveSocketSpec =>
  omitUndefined({ family: peer.includes(":") ? "ipv6" : "ipv4", multihop, vrf })
