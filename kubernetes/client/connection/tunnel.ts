import { once } from "node:events"
import http from "node:http"
import https from "node:https"
import type { Socket } from "node:net"
import { describeCertificateError } from "./failure.ts"
import { type ClientTls, toTlsOptions } from "./exchange.ts"
import { withoutBrackets } from "./proxy.ts"

const timeoutMs = 15_000

/**
 * Opens a TCP connection to the server through an HTTP, HTTPS or SOCKS5 proxy, which resolves the server's name. As in kubectl,
 * an HTTPS proxy is verified with the cluster's CA. An error names the proxy, but not its password.
 */
export async function openTunnel(proxyUrl: string, server: URL, tls: ClientTls): Promise<Socket> {
  const proxy = URL.parse(proxyUrl)
  if (proxy === null || !/^(https?|socks5h?):$/.test(proxy.protocol))
    throw new Error("proxy-url or HTTPS_PROXY must start with http://, https:// or socks5://")
  const port = Number(server.port || (server.protocol === "http:" ? 80 : 443))
  const connecting = proxy.protocol.startsWith("socks")
    ? connectBySocks(proxy, withoutBrackets(server.hostname), port)
    : connectByHttp(proxy, `${server.hostname}:${port}`, tls)
  return connecting.catch(({ code = "", message, name }: NodeJS.ErrnoException) => {
    const reason =
      name === "AbortError" ? "it did not answer" : (describeCertificateError(code, message) ?? (message || code))
    // No `cause`: its code would be blamed on the API server, and it can hold the proxy's password.
    throw new Error(`cannot connect through the proxy ${proxy.host}: ${reason}`)
  })
}

async function connectByHttp(proxy: URL, target: string, tls: ClientTls): Promise<Socket> {
  const login = Buffer.from(`${decodeURIComponent(proxy.username)}:${decodeURIComponent(proxy.password)}`)
  const isTls = proxy.protocol === "https:"
  const request = (isTls ? https : http).request(proxy.origin, {
    method: "CONNECT",
    path: target,
    headers: { Host: target, ...(proxy.username && { "Proxy-Authorization": `Basic ${login.toString("base64")}` }) },
    // Without an agent of its own, Node would expect the name of the `Host` header in the proxy's certificate.
    agent: isTls && new https.Agent(toTlsOptions({ ...tls, servername: withoutBrackets(proxy.hostname) })),
  })
  try {
    const connected = once(request.end(), "connect", { signal: AbortSignal.timeout(timeoutMs) })
    const [{ statusCode }, socket] = (await connected) as [http.IncomingMessage, Socket]
    if (statusCode === 200) return socket
    socket.destroy()
    throw new Error(`it answered with status ${statusCode}`)
  } catch (thrown) {
    request.on("error", () => undefined).destroy()
    throw thrown
  }
}

async function connectBySocks(proxy: URL, host: string, port: number): Promise<Socket> {
  // In the bundle, a CommonJS package that is loaded on demand has only a default export.
  const { SocksClient } = (await import("socks")).default
  const { socket } = await SocksClient.createConnection({
    command: "connect",
    destination: { host, port },
    timeout: timeoutMs,
    proxy: {
      type: 5,
      host: withoutBrackets(proxy.hostname),
      port: Number(proxy.port || 1080),
      userId: decodeURIComponent(proxy.username),
      password: decodeURIComponent(proxy.password),
    },
  })
  return socket
}
