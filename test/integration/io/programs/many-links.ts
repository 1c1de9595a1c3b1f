// Runs in an empty network namespace. Prints what a packet port with forty interfaces receives, and which links it reads again.
import { execFileSync } from "node:child_process"
import fs from "node:fs"
import { isDeepStrictEqual } from "node:util"
import type { SyscallResult } from "../../../../io/outcome.ts"
import { createPacketSocketApi } from "../../../../io/packet-port.ts"
import { createPollLoop } from "../../../../io/poll-loop.ts"
import { until } from "../../../support/until.ts"

const ip = (...commands: readonly string[]) => execFileSync("ip", ["-batch", "-"], { input: commands.join("\n") })

function valueOf<Value>(outcome: SyscallResult<Value>): Value {
  if (!outcome.ok) throw new Error(outcome.error.message)
  return outcome.value
}

const loop = createPollLoop()
const port = createPacketSocketApi(loop)
const cached = () => valueOf(port.interfaces("cached"))

// Link-local addresses and late carrier events would change links that the test does not touch.
fs.writeFileSync("/proc/sys/net/ipv6/conf/default/disable_ipv6", "1")
ip(...Array.from({ length: 20 }, (_, i) => `link add a${i} up type veth peer name b${i}\nlink set b${i} up`))
await until(() => execFileSync("ip", ["link"], { encoding: "utf8" }).match(/state UP/g)?.length === 40)

const received = new Set<string>()
const sockets = cached()
  .filter(({ up }) => up)
  .map(({ index, name }) =>
    valueOf(port.open({ interfaceIndex: index, frames: "arp" }, { frame: () => void received.add(name), error() {} })),
  )
const request = Buffer.from("ffffffffffff02000000000b08060001080006040001".padEnd(120, "0"), "hex")
for (const socket of sockets) socket.send(request)
await until(() => received.size === sockets.length)

const before = new Set(cached())
ip("address add 192.0.2.1/24 dev a1", "link delete a2", "link add new type bridge")
const isCurrent = () => isDeepStrictEqual(new Set(cached()), new Set(valueOf(port.interfaces())))
await until(isCurrent)
const reread = cached().flatMap((link) => (before.has(link) ? [] : [link.name]))

// kube-proxy in IPVS mode has an address for each Service on one link. An address that is read again is a new object.
const listAddresses = () => cached().flatMap(({ addresses }) => addresses)
const changeAddress = (verb: string, at: number) => `address ${verb} 10.96.${at >> 8}.${at % 256}/32 dev new`
ip(...Array.from({ length: 2000 }, (_, at) => changeAddress("add", at)))
await until(() => listAddresses().length === 2001 && isCurrent())
const known = new Set(listAddresses())
const newLinks = Array.from({ length: 20 }, (_, at) => `link add pod${at} type bridge`)
ip(changeAddress("add", 2000), changeAddress("delete", 7), ...newLinks)
await until(() => cached().some(({ name }) => name === "pod19") && isCurrent())
const rereadAddresses = listAddresses().filter((address) => !known.has(address)).length

console.log(JSON.stringify({ received: received.size, isCurrent: isCurrent(), reread, rereadAddresses }))
loop.stop()
