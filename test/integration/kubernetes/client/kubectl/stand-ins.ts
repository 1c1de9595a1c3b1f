// Stand-ins for API servers and proxies, which record who has asked. They run in network and mount namespaces of their own.
import { execSync } from "node:child_process"
import fs from "node:fs"
import http from "node:http"
import http2 from "node:http2"
import https from "node:https"
import net from "node:net"
import type { Duplex } from "node:stream"
import type { TLSSocket } from "node:tls"
import { createAuthority, type Issued, issueCertificate } from "../../../../dev-cluster/openssl.ts"

export const directory = "/run/table"
export const hosts = ["192.0.2.1", "2001:db8::1", "api.test", "distant.test", "localhost"]

// Port 6444 seems a second away, because the first SYN of each connection is lost.
execSync(
  `set -e; mount -t tmpfs none /run; mount -t tmpfs none /etc/ssl/certs; mkdir ${directory}
  ip link set lo up; ip address add 192.0.2.1 dev lo; ip address add 2001:db8::1 dev lo nodad
  printf '127.0.0.1 localhost\n192.0.2.1 api.test distant.test\n2001:db8:9::1 distant.test\n' >/run/hosts
  mount --bind /run/hosts /etc/hosts
  /usr/sbin/nft 'table ip distance { set known { type inet_service; flags dynamic; }; chain in { type filter hook input priority 0;
    tcp dport 6444 tcp sport != @known add @known { tcp sport } drop; }; }'`,
)

export const authority = createAuthority(directory, "ca")
export const serverCertificate = issueCertificate(directory, "server", { issuer: authority, hosts })

/** What the stand-ins have seen and will do, for one run of a client. */
export const state = {
  /** The last request for Services, and for a port-forward, such as `proxy alice as bob`. */
  list: "fails",
  forward: "fails",
  proxy: "",
  /** The number of requests for Services that are still to get the status 429. */
  busyAnswers: 0,
}

export const buildJwt = (subject: string, expirySeconds: number): string =>
  [{ alg: "none" }, { sub: subject, exp: expirySeconds }, {}]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
    .join(".")

type Request = http.IncomingMessage | http2.Http2ServerRequest

function identify({ headers, socket }: Request): string {
  const [scheme, secret = ""] = headers.authorization?.split(" ") ?? []
  const claims = Buffer.from(secret.split(".")[1] ?? "", "base64url").toString()
  const token = scheme === "Basic" ? atob(secret) : (/"sub":"(\w+)"/.exec(claims)?.[1] ?? secret)
  const certified = (socket as Partial<TLSSocket>).getPeerCertificate?.().subject?.CN
  const impersonated = Object.keys(headers)
    .filter((name) => name.startsWith("impersonate-"))
    .map((name) => `${name.slice("impersonate-".length)}=${Buffer.from(String(headers[name]), "latin1").toString()}`)
  return [[certified, token].filter(Boolean).join("+") || "anonymous", ...impersonated.sort()].join(" ")
}

const services = { name: "services", namespaced: true, kind: "Service", verbs: ["list"] }
const documents: Readonly<Record<string, object>> = {
  "/api": { kind: "APIVersions", versions: ["v1"] },
  "/apis": { kind: "APIGroupList", apiVersion: "v1", groups: [] },
  "/api/v1": { kind: "APIResourceList", groupVersion: "v1", resources: [services] },
  "/version": { major: "1", minor: "34", gitVersion: "v1.34.0" },
  "/.well-known/openid-configuration": { token_endpoint: "https://api.test:6443/token" },
  "/token": { access_token: "unused", id_token: buildJwt("renewed", 4e9), refresh_token: "second" },
}

interface Response {
  writeHead(status: number, headers: http.OutgoingHttpHeaders): { end(body: string): unknown }
}

function answer(request: Request, response: Response): void {
  const [, prefix = "", path = ""] = /^(\/clusters\/\w+)?([^?]*)/.exec(request.url ?? "") ?? []
  if (path.startsWith("/moved/"))
    return void response
      .writeHead(307, { location: `https://api.test:6443${request.url?.slice("/moved".length)}` })
      .end("")
  const isList = path.endsWith("/services")
  if (isList && state.busyAnswers-- > 0) return void response.writeHead(429, { "retry-after": "1" }).end("")
  const place = [request.socket.localPort === 7443 && "other-cluster", state.proxy, prefix]
  const seen = [...place, identify(request)].filter(Boolean).join(" ")
  const namespace = /namespaces\/([^/]+)/.exec(path)?.[1] ?? "default"
  if (isList) state.list = namespace === "default" ? seen : `${seen} in ${namespace}`
  if (path.endsWith("/portforward")) state.forward = seen
  const empty = { kind: "ServiceList", apiVersion: "v1", metadata: { resourceVersion: "1" }, items: [] }
  response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(documents[path] ?? empty))
}

const toOptions = ({ cert, key }: Issued) => ({
  cert,
  key,
  requestCert: true,
  rejectUnauthorized: false,
  ciphers: "DEFAULT@SECLEVEL=0",
  allowHTTP1: true,
})
const apiServer = http2.createSecureServer(toOptions(serverCertificate), answer).listen(6443)
for (const port of [6444, 7443]) http2.createSecureServer(toOptions(serverCertificate), answer).listen(port)
https.createServer(toOptions(serverCertificate), answer).listen(8443)
http.createServer(answer).listen(8080)

/** Makes port 6443 present this certificate. */
export const present = (certificate: Issued): void => apiServer.setSecureContext(toOptions(certificate))

/** Only the proxies can resolve the name `hidden.test`. */
function relay(client: Duplex, host: string, port: number, reply: string | Buffer): void {
  const server = net.connect(port, host === "hidden.test" ? "192.0.2.1" : host, () => {
    client.write(reply)
    client.pipe(server).pipe(client)
  })
  for (const end of [client, server]) end.on("error", () => client.destroy())
}

function onConnect({ url, headers }: http.IncomingMessage, client: Duplex): void {
  const target = URL.parse(`http://${url}`)
  if (target === null) return void client.end("HTTP/1.1 400 Bad Request\r\n\r\n")
  const login = headers["proxy-authorization"]?.slice("Basic ".length)
  state.proxy = login === undefined ? "proxy" : `proxy(${atob(login)})`
  relay(client, target.hostname.replace(/^\[|\]$/g, ""), Number(target.port), "HTTP/1.1 200 OK\r\n\r\n")
}
http.createServer().on("connect", onConnect).listen(3128)
https.createServer(toOptions(serverCertificate)).on("connect", onConnect).listen(3129)

// SOCKS5 without authentication (RFC 1928). Each destination is the API server.
net
  .createServer((client) =>
    client.once("data", () => {
      client.write(Buffer.of(5, 0))
      client.once("data", (request: Buffer) => {
        state.proxy = "socks"
        relay(client, "192.0.2.1", request.readUInt16BE(request.length - 2), Buffer.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0))
      })
    }),
  )
  .listen(1080)

/** Undoes what a row and its client have changed. */
export function reset(): void {
  for (const path of [`${directory}/home`, "/run/secrets", "/etc/ssl/certs/ca-certificates.crt"])
    fs.rmSync(path, { recursive: true, force: true })
  fs.mkdirSync(`${directory}/home`)
  present(serverCertificate)
  Object.assign(state, { list: "fails", forward: "fails", proxy: "", busyAnswers: 0 })
}
