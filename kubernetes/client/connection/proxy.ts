import { BlockList, isIP } from "node:net"

/**
 * Returns the proxy that HTTPS_PROXY, HTTP_PROXY and NO_PROXY select for the URL of an API server, or undefined for a direct
 * connection. Follows kubectl's rules (golang.org/x/net/http/httpproxy), because Node.js does not support CIDRs in NO_PROXY.
 */
export function findProxyInEnvironment(server: string, env: NodeJS.ProcessEnv = process.env): string | undefined {
  const url = URL.parse(server)
  const readVariable = (name: string) => env[name] || env[name.toLowerCase()] || ""
  const isTls = url?.protocol === "https:"
  const proxy = readVariable(isTls ? "HTTPS_PROXY" : "HTTP_PROXY")
  if (url === null || proxy === "") return undefined
  const host = withoutBrackets(url.hostname)
  const port = url.port || (isTls ? "443" : "80")
  const exclusions = ["localhost", "127.0.0.0/8", "::1", ...readVariable("NO_PROXY").toLowerCase().split(",")]
  if (exclusions.some((entry) => matches(entry.trim(), host, port))) return undefined
  return proxy.includes("://") ? proxy : `http://${proxy}`
}

function matches(entry: string, host: string, port: string): boolean {
  if (entry === "" || entry === "*") return entry === "*"
  const [, pattern = entry, wantedPort = port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? []
  if (wantedPort !== port) return false
  if (isIP(host) !== 0) return contains(withoutBrackets(pattern), host)
  const domain = pattern.replace(/^\*\./, ".")
  return domain.startsWith(".") ? host.endsWith(domain) : host === domain || host.endsWith(`.${domain}`)
}

/** Returns true if `range` contains the address. Returns false if `range` is neither an IP address nor a CIDR. */
function contains(range: string, address: string): boolean {
  const [family, bits] = isIP(address) === 6 ? (["ipv6", 128] as const) : (["ipv4", 32] as const)
  const [, network = "", length = bits] = /^([^/]+)(?:\/(\d+))?$/.exec(range) ?? []
  if (isIP(network) !== isIP(address) || Number(length) > bits) return false
  const list = new BlockList()
  list.addSubnet(network, Number(length), family)
  return list.check(address, family)
}

export const withoutBrackets = (host: string): string => host.replace(/^\[(.*)\]$/, "$1")
