import { randomBytes } from "node:crypto"
import dgram from "node:dgram"
import fs from "node:fs"
import net from "node:net"
import os from "node:os"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { ClientConnection, ClientTarget } from "../../../diagnosis/input.ts"

/** Long enough for a second SYN, which follows after one second. */
const timeoutMs = 1_800

/** Lists this machine's addresses with their prefix lengths. */
export const listOwnAddresses = (): readonly string[] =>
  Object.values(os.networkInterfaces()).flatMap((all = []) => all.flatMap(({ cidr }) => cidr ?? []))

type Attempt = Pick<ClientConnection, "outcome" | "error" | "source">

/** Opens a TCP connection and closes it without sending data, or sends a DNS query to a UDP port. Never rejects. */
export async function connectOnce(target: ClientTarget): Promise<ClientConnection> {
  const wasCached = Boolean(readArpEntry(target.address))
  const attempt = await (target.protocol === "TCP" ? connectTcp : queryDns)(target)
  return omitUndefined({ ...target, ...attempt, wasCached, mac: readArpEntry(target.address) })
}

const classifyError = (code: string | undefined) => (code === "ECONNREFUSED" ? "refused" : "unreachable")

function connectTcp({ address, port }: ClientTarget): Promise<Attempt> {
  return new Promise((resolve) => {
    const socket = net.connect({ host: address, port })
    let source: Attempt["source"]
    // The socket is bound in the next tick, and forgets its address when it fails.
    process.nextTick(() => {
      const { localAddress, localPort } = socket
      if (localAddress && localPort) source = { address: localAddress, port: localPort }
    })
    function end(outcome: Attempt["outcome"], error?: string) {
      clearTimeout(timer)
      socket.destroy()
      resolve(omitUndefined({ outcome, error, source }))
    }
    // A busy process handles timers first, although the connection may be open by now.
    const timer = setTimeout(() => setImmediate(end, "silent"), timeoutMs)
    socket.on("connect", () => end("accepted"))
    socket.on("error", ({ code }: NodeJS.ErrnoException) => {
      // Only an established connection can be reset.
      if (code === "ECONNRESET") end("accepted")
      else end(classifyError(code), code)
    })
  })
}

/**
 * A query without its ID (RFC 1035 §4.1): no flags, one question, `localhost`, type A, class IN. It asks for no recursion, so
 * a server can answer or refuse it without its upstream.
 */
const dnsQuery = Buffer.from("\0\0\0\x01\0\0\0\0\0\0\x09localhost\0\0\x01\0\x01", "latin1")

async function queryDns({ address, port }: ClientTarget): Promise<Attempt> {
  const socket = dgram.createSocket(net.isIPv6(address) ? "udp6" : "udp4")
  const { promise, resolve } = Promise.withResolvers<Attempt>()
  let source: Attempt["source"]
  const end = (outcome: Attempt["outcome"], error?: string) => resolve(omitUndefined({ outcome, error, source }))
  const send = () => source && socket.send(Buffer.concat([randomBytes(2), dnsQuery]))
  socket.on("message", () => end("accepted"))
  socket.on("error", ({ code }: NodeJS.ErrnoException) => end(classifyError(code), code))
  socket.on("connect", () => {
    source = { address: socket.address().address, port: socket.address().port }
    send()
  })
  socket.connect(port, address)
  const timers = [setTimeout(send, timeoutMs / 2), setTimeout(() => setImmediate(end, "silent"), timeoutMs)]
  const attempt = await promise
  for (const timer of timers) clearTimeout(timer)
  socket.close()
  return attempt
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
