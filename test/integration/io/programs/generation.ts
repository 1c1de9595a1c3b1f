// Prints the number of nftables transactions in this network namespace.
import { netlinkNetfilter } from "../../../../io/linux.ts"
import { encodeNetfilterMessage, nftablesSubsystem, toAttributes } from "../../../../io/netfilter.ts"
import { readNestedAttribute } from "../../../../io/netlink.ts"
import { queryNetlink, withNetlinkSocket } from "../../../../io/netlink-socket.ts"

const [reply = 0, request = 0] = [15, 16].map((type) => (nftablesSubsystem << 8) | type)
const ask = (fd: number) =>
  queryNetlink(fd, encodeNetfilterMessage(request, 0, {}), reply, "cannot read the generation")
const answer = withNetlinkSocket(ask, netlinkNetfilter)
if (!answer.ok) throw new Error(answer.error.message)
console.log(Buffer.from(readNestedAttribute(toAttributes(answer.value), 1) ?? []).readUInt32BE())
