// Usage: connect-program.ts SOURCE-IPV4 SOURCE-IPV6 ADDRESS... Prints each address that refuses a connection, and so is reached.
import { once } from "node:events"
import net from "node:net"

const [sourceIpv4, sourceIpv6, ...addresses] = process.argv.slice(2)

async function connect(host: string): Promise<void> {
  const localAddress = (net.isIPv6(host) ? sourceIpv6 : sourceIpv4) ?? ""
  const socket = net.connect({ host, port: 80, localAddress, signal: AbortSignal.timeout(3000) })
  const [error] = await once(socket, "error")
  if (error.code === "ECONNREFUSED") console.log(host)
}

await Promise.all(addresses.map(connect))
