import fs from "node:fs"
import net from "node:net"
import os from "node:os"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ClientConnection, ClientTarget } from "../../diagnosis/input.ts"

/** Long enough for a second SYN, which follows after one second. */
const timeoutMs = 1_800

/** Lists this machine's addresses with their prefix lengths. */
export const listOwnAddresses = (): readonly string[] =>
  Object.values(os.networkInterfaces()).flatMap((all = []) => all.flatMap(({ cidr }) => cidr ?? []))

/** Opens a TCP connection, and closes it without sending data. Never rejects. */
export function connectOnce({ address, port }: ClientTarget): Promise<ClientConnection> {
  return new Promise((resolve) => {
    const wasCached = Boolean(readArpEntry(address))
    const socket = net.connect({ host: address, port })
    let source: ClientConnection["source"]
    // The socket is bound in the next tick, and forgets its address when it fails.
    process.nextTick(() => {
      const { localAddress, localPort } = socket
      if (localAddress && localPort) source = { address: localAddress, port: localPort }
    })
    function end(outcome: ClientConnection["outcome"], error?: string) {
      clearTimeout(timer)
      socket.destroy()
      resolve(omitUndefined({ address, port, outcome, error, source, wasCached, mac: readArpEntry(address) }))
    }
    // A busy process handles timers first, although the connection may be open by now.
    const timer = setTimeout(() => setImmediate(end, "silent"), timeoutMs)
    socket.on("connect", () => end("accepted"))
    socket.on("error", ({ code }: NodeJS.ErrnoException) => {
      // Only an established connection can be reset.
      if (code === "ECONNRESET") end("accepted")
      else end(code === "ECONNREFUSED" ? "refused" : "unreachable", code)
    })
  })
}

/** Returns the MAC, "" if ARP got no reply, or undefined if there is no entry or the system is not Linux. */
function readArpEntry(address: string): string | undefined {
  try {
    const rows = fs.readFileSync("/proc/net/arp", "utf8").split("\n")
    const entries = rows.map((row) => row.split(/\s+/)).filter(([ip]) => ip === address)
    return entries.length === 0 ? undefined : (entries.find(([, , flags]) => flags !== "0x0")?.[3] ?? "")
  } catch {
    return undefined
  }
}
