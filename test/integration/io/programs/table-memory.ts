// Writes a table of connection draining with 10,000 addresses, and prints by how many MiB that raises the peak of the memory.
import fs from "node:fs"
import { createPassTableApi } from "../../../../io/nftables/pass-table.ts"

const readMib = (name: string) =>
  Number(new RegExp(`${name}:\\s+(\\d+)`).exec(fs.readFileSync("/proc/self/status", "utf8"))?.[1]) / 1024

const hops = ["192.0.2.2", "192.0.2.3", "192.0.2.4", "192.0.2.5"]
const entries = new Map(
  Array.from({ length: 10_000 }, (_, i) => {
    const endpoints = [20, 21, 22].map((net) => `10.${net}.${i >> 8}.${i & 255}`)
    return [`10.1.${i >> 8}.${i & 255}`, { hops, ports: [80, 443], endpoints }] as const
  }),
)
const table = createPassTableApi("troupe", "ipv4")
const link = { interfaceIndex: 1, interfaceName: "lo", nodes: [], peers: new Map<string, string>(), own: [] }
table.create(link, new Map())

// This resets the peak.
fs.writeFileSync("/proc/self/clear_refs", "5")
const beforeMib = readMib("VmRSS")
const written = table.create(link, entries)
if (!written.ok) throw new Error(written.error.message)
console.log(Math.round(readMib("VmHWM") - beforeMib))
