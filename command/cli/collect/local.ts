import { execFile } from "node:child_process"
import fs from "node:fs"
import { promisify } from "node:util"

/** Read-only commands that show this host's network state. */
const commands: readonly (readonly [file: string, program: string, ...args: readonly string[]])[] = [
  ["addresses.json", "ip", "-j", "-d", "-s", "address", "show"],
  ["routes.json", "ip", "-j", "-4", "route", "show", "table", "all"],
  ["routes6.json", "ip", "-j", "-6", "route", "show", "table", "all"],
  ["rules.json", "ip", "-j", "-4", "rule", "show"],
  ["rules6.json", "ip", "-j", "-6", "rule", "show"],
  ["neighbors.json", "ip", "-j", "-s", "neighbor", "show"],
  ["groups.txt", "ip", "maddress", "show"],
  ["tcp-sockets.txt", "ss", "-tanpi"],
  ["udp-sockets.txt", "ss", "-uanp"],
  ["packet-sockets.txt", "ss", "-0anp"],
  ["iptables.txt", "iptables-save"],
  ["ip6tables.txt", "ip6tables-save"],
  ["nftables.txt", "nft", "list", "ruleset"],
]

const files = [
  "/proc/version",
  "/proc/loadavg",
  "/proc/meminfo",
  "/proc/net/dev",
  "/proc/net/snmp",
  "/proc/net/netstat",
  "/proc/sys/net/ipv4/ip_forward",
  "/proc/sys/net/ipv6/conf/all/forwarding",
]

/** Per-interface sysctls that affect ARP and reverse path filtering. */
const perInterface = ["arp_ignore", "arp_announce", "rp_filter", "accept_local", "forwarding"]

export interface LocalFile {
  readonly file: string
  readonly content?: string
  readonly failure?: string
}

/** Yields this host's network state as files. `limitBytes` applies to each command's output. */
export async function* readLocalFiles(limitBytes: number): AsyncGenerator<LocalFile> {
  for (const [file, program, ...args] of commands) {
    try {
      const options = { maxBuffer: limitBytes, timeout: 30_000 }
      yield { file, content: (await promisify(execFile)(program, args, options)).stdout }
    } catch (error) {
      yield { file, failure: `${[program, ...args].join(" ")}: ${describeError(error)}` }
    }
  }

  for (const path of files) {
    const file = path.slice(1).replaceAll("/", "-")
    try {
      yield { file, content: fs.readFileSync(path, "utf8") }
    } catch (error) {
      yield { file, failure: `${path}: ${describeError(error)}` }
    }
  }

  yield { file: "interface-settings.txt", content: readInterfaceSettings() }
}

function readInterfaceSettings(): string {
  const root = "/proc/sys/net/ipv4/conf"
  try {
    return fs
      .readdirSync(root)
      .sort()
      .flatMap((name) => perInterface.map((key) => `${name}.${key} = ${readSysctl(`${root}/${name}/${key}`)}\n`))
      .join("")
  } catch (error) {
    return `${root}: ${describeError(error)}\n`
  }
}

function readSysctl(path: string): string {
  try {
    return fs.readFileSync(path, "utf8").trim()
  } catch {
    return "?"
  }
}

function describeError(error: unknown): string {
  const code = (error as NodeJS.ErrnoException).code
  if (code === "ENOENT") return "not found"
  if (code === "EACCES" || code === "EPERM") return "permission denied"
  const [first] = (error instanceof Error ? error.message : String(error)).trim().split("\n").toReversed()
  return (first ?? "failed").slice(0, 300)
}
