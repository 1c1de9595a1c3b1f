/** Reads this machine's neighbor cache. That needs Linux, but no privilege. */
import { execFile } from "node:child_process"
import dgram from "node:dgram"
import fs from "node:fs"
import { setTimeout as sleep } from "node:timers/promises"
import { promisify } from "node:util"
import type { Neighbor } from "../../../diagnosis/input.ts"
import { parseIp } from "../../../protocols/ip.ts"

const discardPort = 9
/** Long enough for a second request, which follows after one second. */
const waitsMs = [20, 200, 1_000]

/** Returns the entries of the ARP cache. The list is empty on other systems. */
export function readArpCache(): readonly Neighbor[] {
  try {
    return fs
      .readFileSync("/proc/net/arp", "utf8")
      .split("\n")
      .map((row) => row.split(/\s+/))
      .map(([address = "", , flags, mac = "", , device = ""]) => ({ address, mac: flags === "0x0" ? "" : mac, device }))
  } catch {
    return []
  }
}

/** No file has the entries of NDP. The list is empty without `ip`. */
async function readNdpCache(): Promise<readonly Neighbor[]> {
  const { stdout } = await promisify(execFile)("ip", ["-6", "neigh", "show"], { timeout: 2_000 }).catch(() => ({
    stdout: "",
  }))
  return [...stdout.matchAll(/^(\S+) dev (\S+)(?: lladdr (\S+))?/gm)].map(
    ([, address = "", device = "", mac = ""]) => ({
      address: parseIp(address) ?? address,
      mac,
      device,
    }),
  )
}

/**
 * Returns the entries of `addresses` and of `solicited`. Each of the latter that has no MAC yet first gets an empty datagram to
 * its discard port, so that the kernel resolves it. Entries with a MAC come first. Never rejects.
 */
export async function readNeighbors(
  addresses: readonly string[],
  solicited: readonly string[],
): Promise<readonly Neighbor[]> {
  if (process.platform !== "linux") return []

  const wanted = [...addresses, ...solicited]
  const read = async () =>
    [...readArpCache(), ...(wanted.some((address) => address.includes(":")) ? await readNdpCache() : [])]
      .filter(({ address }) => wanted.includes(address))
      .toSorted((a, b) => b.mac.length - a.mac.length)

  let entries = await read()
  const listUnresolved = () => solicited.filter((address) => !entries.some((one) => one.address === address && one.mac))
  for (const address of listUnresolved()) {
    const socket = dgram.createSocket(address.includes(":") ? "udp6" : "udp4")
    socket.unref().on("error", () => undefined)
    socket.send("", discardPort, address, () => socket.close())
  }

  for (const waitMs of waitsMs) {
    if (listUnresolved().length === 0) break
    await sleep(waitMs)
    entries = await read()
  }
  return entries
}
