import { readFileSync } from "node:fs"

/** The kernel's `TcpExt` counters by name. They cover the whole network namespace. */
export type TcpCounters = ReadonlyMap<string, number>

/** Reads the kernel's `TcpExt` counters for this thread's network namespace. Returns an empty map on failure. */
export function readTcpCounters(): TcpCounters {
  try {
    return parseTcpExt(readFileSync("/proc/thread-self/net/netstat", "utf8"))
  } catch {
    return new Map()
  }
}

/** Parses the `TcpExt` lines of /proc/net/netstat. */
export function parseTcpExt(netstat: string): TcpCounters {
  const [names = [], values = []] = netstat
    .split("\n")
    .filter((line) => line.startsWith("TcpExt: "))
    .map((line) => line.split(" ").slice(1))
  return new Map(names.map((name, i) => [name, Number(values[i] ?? 0)]))
}

interface SecurityOptions {
  readonly isSigned: boolean
  readonly minimumTtl: number | undefined
}

/**
 * Maps the kernel's `TcpExt` counters of dropped TCP segments to explanations for the user. An explanation is shown if its
 * counter rises during a connection attempt.
 */
const meanings = {
  md5: [
    ["TCPMD5Failure", "The MD5 signature was wrong, so the passwords differ"],
    [
      "TCPMD5NotFound",
      "The peer sent no MD5 signature. Either the peer has no password for this node, or it refused the connection with an unsigned TCP reset",
    ],
    ["TCPMD5Unexpected", "A peer sent a TCP MD5 signature, but this node has no password for that peer's connection"],
  ],
  ttl: [["TCPMinTTLDrop", "The TTL was too low, so the peer is too many hops away or does not send with TTL 255"]],
} as const

/**
 * Explains a connection timeout by checking which of the kernel's TCP drop counters rose. The kernel silently drops segments with
 * a wrong or missing signature (RFC 2385 §2). Returns undefined if the socket has no security option.
 */
export function explainConnectTimeout(
  { isSigned, minimumTtl }: SecurityOptions,
  countersBefore: TcpCounters,
  countersNow: TcpCounters,
): string | undefined {
  const relevant = [...(isSigned ? meanings.md5 : []), ...(minimumTtl === undefined ? [] : meanings.ttl)]
  const increases = relevant.flatMap(([name, meaning]) => {
    const more = (countersNow.get(name) ?? 0) - (countersBefore.get(name) ?? 0)
    return more > 0
      ? [`this host dropped ${more} incoming TCP segment${more === 1 ? "" : "s"} (kernel counter ${name}). ${meaning}`]
      : []
  })
  if (increases.length > 0) return increases.join("; ")
  const hints = [
    ...(isSigned ? ["the TCP MD5 password may be wrong or missing on this host or on the peer"] : []),
    ...(minimumTtl === undefined ? [] : ["TTL security may be enabled on only one side of the connection"]),
  ]
  if (hints.length === 0) return undefined
  const names = relevant.map(([name]) => name).join(", ")
  return `${hints.join("; ")}. The kernel's counters of rejected TCP segments did not increase on this host. Check the same counters on the peer: ${names}`
}
