// Joins the groups for the given number of IPv6 service addresses, leaves them, and prints the membership counts.
import { readFileSync } from "node:fs"
import { DescriptorTable, createDescriptorTable } from "../../../../io/descriptors.ts"
import { addressFamily, socketType } from "../../../../io/linux.ts"
import { MulticastMemberships } from "../../../../io/memberships.ts"
import { openSocket } from "../../../../io/socket.ts"

const loopback = 1
const descriptors = new DescriptorTable(createDescriptorTable())
const opened = openSocket(descriptors, addressFamily.packet, socketType.raw, 0)
if (!opened.ok) throw new Error(opened.error.message)
const memberships = new MulticastMemberships(opened.value, loopback, { descriptors })
const groups = Array.from({ length: Number(process.argv[2]) }, (_, i) =>
  Uint8Array.of(0x33, 0x33, 0xff, 1, i >> 8, i & 0xff),
)
const joined = (): number => readFileSync("/proc/thread-self/net/igmp6", "utf8").split("00000001ff01").length - 1

const refused = groups.flatMap((group) => {
  const outcome = memberships.join(group)
  return outcome.ok ? [] : [outcome.error.message]
})
const during = joined()
for (const group of groups) memberships.leave(group)
console.log(JSON.stringify({ refused: refused.length, why: refused[0], during, after: joined() }))
