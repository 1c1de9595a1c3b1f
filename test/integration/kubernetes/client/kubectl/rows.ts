// The kubeconfigs, certificates and environments that kubectl and Troupe are both given.
import fs from "node:fs"
import path from "node:path"
import { createAuthority, type Issued, issueCertificate } from "../../../../dev-cluster/openssl.ts"
import { authority, buildJwt, directory, hosts, present, serverCertificate, state } from "./stand-ins.ts"

type Environment = Readonly<Record<string, string>>

/** A name, what the stand-ins see of kubectl, a function that prepares a run, and options. */
export type Row = readonly [string, string, () => Environment, RowOptions?]

interface RowOptions {
  /** The first minor version of kubectl that behaves so. An older one is not asked. */
  readonly since?: number
  /** Troupe calls kubectl, so an older one rules out the row. Debian's 1.20 crashes when it saves a kubeconfig. */
  readonly usesKubectl?: boolean
  /** Runs `troupe status` in a terminal, and types this at the prompt "Login:". Other rows call its client in this process. */
  readonly typed?: string
}

export const home = `${directory}/home`

function write(file: string, content: string | object): string {
  const at = path.resolve(home, file)
  fs.mkdirSync(path.dirname(at), { recursive: true })
  fs.writeFileSync(at, typeof content === "string" || Buffer.isBuffer(content) ? content : JSON.stringify(content), {
    mode: 0o700,
  })
  return at
}

const server = "https://192.0.2.1:6443"
const alice = { token: "alice" }
const buildConfig = (cluster = {}, user: object = alice, context = {}) => ({
  apiVersion: "v1",
  kind: "Config",
  "current-context": "c",
  contexts: [{ name: "c", context: { cluster: "c", user: "u", ...context } }],
  clusters: [{ name: "c", cluster: { server, "certificate-authority": authority.certFile, ...cluster } }],
  users: [{ name: "u", user }],
})
const useFiles = (...contents: readonly (string | object)[]) => ({
  KUBECONFIG: contents.map((content, i) => write(`${i}/config`, content)).join(":"),
})
const use = (...parts: Parameters<typeof buildConfig>) => useFiles(buildConfig(...parts))
const useUser = (user: object) => use({}, user)
const noCa = { "certificate-authority": undefined }
const insecure = { ...noCa, "insecure-skip-tls-verify": true }
const hidden = { server: "https://hidden.test:6443", "tls-server-name": "api.test" }
const proxy = { "proxy-url": "http://192.0.2.1:3128" }
const socks = { "proxy-url": "socks5://127.0.0.1:1080" }
const otherCluster = buildConfig({ server: "https://192.0.2.1:7443" }, { token: "bob" })

const issue = (name: string, options: Parameters<typeof issueCertificate>[2] = {}) =>
  issueCertificate(directory, name, { issuer: authority, ...options })
const carol = issue("carol")
const asClient = ({ certFile, keyFile }: Issued) => ({ "client-certificate": certFile, "client-key": keyFile })
const intermediate = createAuthority(directory, "intermediate", { issuer: authority })
const belowIntermediate = issue("below", { issuer: intermediate, hosts })
const sibling = createAuthority(directory, "sibling", { issuer: authority })

function serve(certificate: Issued, trusted = authority, cluster = {}): Environment {
  present(certificate)
  return use({ "certificate-authority": trusted.certFile, ...cluster })
}
const serveBelow = (issuer: Issued, trusted = issuer) => serve(issue("odd", { issuer, hosts }), trusted)

const group = "client.authentication.k8s.io"
let pluginCount = 0

/** Writes a plugin beside the first kubeconfig. It counts its runs, and `status` can use the variables of its script. */
function plugin(script = "", exec: Record<string, unknown> = {}, status: object = alice): object {
  const { apiVersion = `${group}/v1beta1` } = exec
  const output = JSON.stringify({ apiVersion, kind: "ExecCredential", status })
  // A new name, because this process remembers the credentials of a plugin.
  const name = `plugin-${pluginCount++}`
  write(`0/${name}`, `#!/bin/bash\necho >>${home}/runs\n${script}\ncat <<END\n${output}\nEND\n`)
  return { exec: { apiVersion, command: `./${name}`, ...exec } }
}
const needsInfo = (...parts: readonly string[]) =>
  parts.map((part) => `[[ $KUBERNETES_EXEC_INFO == *'${part}'* ]] || exit 1`).join("\n")

function oidc(expirySeconds: number): object {
  const tokens = { "id-token": buildJwt("alice", expirySeconds), "refresh-token": "first" }
  const issuer = { "idp-issuer-url": "https://api.test:6443", "idp-certificate-authority": authority.certFile }
  return { "auth-provider": { name: "oidc", config: { "client-id": "kubernetes", ...tokens, ...issuer } } }
}

function inPod(host = "192.0.2.1", port = "6443", trusted = authority): Environment {
  const files = { token: "pod", "ca.crt": trusted.cert, namespace: "jobs" }
  for (const [name, text] of Object.entries(files)) write(`/run/secrets/kubernetes.io/serviceaccount/${name}`, text)
  return { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port }
}

const yaml = `current-context: wrong
current-context: 2024-01-01
shared: &shared { server: "${server}", insecure-skip-tls-verify: yes }
clusters: [{ name: c, cluster: { <<: *shared } }]
contexts: [{ name: 2024-01-01, context: { cluster: c, user: u } }]
users: [{ name: u, user: { token: alice } }]
---
current-context: ignored
`

// biome-ignore format: a table
export const rows: readonly Row[] = [
  ["user: token", "alice", () => use()],
  ["user: token with a newline", "fails", () => useUser({ token: "secret\n" })],
  ["user: certificate", "carol", () => useUser(asClient(carol))],
  ["user: inline certificate and token", "carol+alice", () => useUser({ ...alice, "client-certificate-data": btoa(carol.cert), "client-key-data": btoa(carol.key) })],
  ["user: Ed25519 key", "dave", () => useUser(asClient(issue("dave", { keyType: "ed25519" })))],
  ["user: certificate without a key", "fails", () => useUser({ ...alice, "client-certificate": carol.certFile })],
  ["user: relative tokenFile", "bob", () => (write("0/token", "bob\n"), useUser({ tokenFile: "token" }))],
  ["user: tokenFile and token", "bob", () => useUser({ ...alice, tokenFile: write("token", "bob") })],
  ["user: missing tokenFile", "fails", () => useUser({ tokenFile: "missing" })],
  ["user: unknown field token-file", "carol", () => useUser({ ...asClient(carol), "token-file": write("token", "bob") })],
  ["user: password", "bob:word", () => useUser({ username: "bob", password: "word" })],
  ["user: password and token", "fails", () => useUser({ ...alice, username: "bob", password: "word" })],
  ["user: as, as-groups, as-user-extra", "alice extra-a%2fb=c group=x, y user=zoë", () => useUser({ ...alice, as: "zoë", "as-groups": ["x", "y"], "as-user-extra": { "a/b": ["c"] } })],
  ["user: as-uid", "alice uid=7 user=bob", () => useUser({ ...alice, as: "bob", "as-uid": "7" }), { since: 23 }],
  ["user: as-groups without as", "fails", () => useUser({ ...alice, "as-groups": ["x"] })],
  ["user: as of the wrong type", "fails", () => useUser({ ...alice, as: ["bob"] })],
  ["user: no credentials", "fails", () => useUser({})],
  ["user: OIDC", "alice", () => useUser(oidc(4e9))],
  ["user: expired OIDC", "renewed", () => useUser(oidc(1)), { since: 21, usesKubectl: true }],
  ["user: unknown auth-provider", "fails", () => useUser({ "auth-provider": { name: "other" } })],
  ["context: namespace", "alice in shop", () => use({}, alice, { namespace: "shop" })],
  ["context: no user", "anonymous", () => use({ server: "http://127.0.0.1:8080" }, alice, { user: undefined })],

  ["plugin: arguments and environment", "a-b", () => useUser(plugin("", { args: ["a"], env: [{ name: "B", value: "b" }] }, { token: "$1-$B" }))],
  ["plugin: certificate", "carol", () => useUser(plugin("", {}, { clientCertificateData: carol.cert, clientKeyData: carol.key }))],
  ["plugin: v1", "alice", () => useUser(plugin(needsInfo('/v1"', '"interactive":false'), { apiVersion: `${group}/v1`, interactiveMode: "Never" })), { since: 22 }],
  ["plugin: provideClusterInfo", "alice", () => use({ extensions: [{ name: `${group}/exec`, extension: { audience: "x" } }] }, plugin(needsInfo(server, btoa(authority.cert), '"config":{"audience":"x"}'), { provideClusterInfo: true }))],
  ["plugin: beside a token", "bob", () => useUser({ token: "bob", ...plugin("exit 1") })],
  ["plugin: beside a certificate", "carol", () => useUser({ ...asClient(carol), ...plugin() }), { since: 30 }],
  ["plugin: its environment has another PATH", "alice", () => useUser(plugin("", { command: "echo", args: [JSON.stringify({ apiVersion: `${group}/v1beta1`, kind: "ExecCredential", status: alice })], env: [{ name: "PATH", value: "/missing" }] }))],
  ["plugin: fails", "fails", () => useUser(plugin("exit 1"))],
  ["plugin: prints no credentials", "fails", () => useUser(plugin("", {}, {}))],
  ["plugin: needs a terminal, and has none", "fails", () => useUser(plugin("", { interactiveMode: "Always" })), { since: 22 }],
  ["plugin: asks for a password", "secret", () => useUser(plugin("printf Login: >&2; read -r word", {}, { token: "$word" })), { typed: "secret\n" }],

  ["server: path", "/clusters/one alice", () => use({ server: "https://api.test:6443/clusters/one" })],
  ["server: trailing slash", "alice", () => use({ server: `${server}/` })],
  ["server: IPv6", "alice", () => use({ server: "https://[2001:db8::1]:6443" })],
  ["server: HTTP/1.1 only", "alice", () => use({ server: "https://192.0.2.1:8443" })],
  ["server: no TLS", "anonymous", () => use({ server: "http://127.0.0.1:8080" })],
  ["server: no scheme", "anonymous", () => use({ ...noCa, server: "localhost:8080" })],
  ["server: capital letters, a query", "alice", () => use({ server: "HTTPS://API.test:6443/?a=b" })],
  ["server: a password in the URL", "bob:word", () => use({ server: "https://bob:word@192.0.2.1:6443" })],
  ["server: redirects", "alice", () => use({ server: `${server}/moved` })],
  ["server: distant, with an unreachable IPv6 address", "alice", () => use({ server: "https://distant.test:6444" })],
  ["server: busy once", "alice", () => ((state.busyAnswers = 1), use())],
  ["server: tls-server-name", "alice", () => use({ server: "https://127.0.0.1:6443", "tls-server-name": "api.test" })],
  ["server: tls-server-name is an address", "alice", () => use({ server: "https://127.0.0.1:6443", "tls-server-name": "192.0.2.1" })],
  ["server: wrong tls-server-name", "fails", () => use({ "tls-server-name": "192.0.2.2" })],
  ["server: wrong address", "fails", () => use({ server: "https://127.0.0.1:6443" })],
  ["server: insecure-skip-tls-verify", "alice", () => use(insecure)],
  ["server: insecure-skip-tls-verify and a CA", "fails", () => use({ "insecure-skip-tls-verify": true })],

  ["files: relative paths", "alice", () => (write("1/ca", authority.cert), useFiles({ ...buildConfig(), clusters: [] }, buildConfig({ "certificate-authority": "ca" })))],
  ["files: the first has only the context", "alice", () => useFiles("current-context: c\n", { ...buildConfig(), "current-context": "other" })],
  ["files: the first definition wins", "alice", () => useFiles("", buildConfig(), otherCluster)],
  ["files: another entry is broken", "alice", () => useFiles(buildConfig(), { clusters: [{ name: "broken", cluster: {} }], users: [{ name: "broken", user: { tokenFile: "missing" } }] })],
  ["files: a name twice", "fails", () => useFiles({ ...buildConfig(), users: [...buildConfig().users, ...otherCluster.users] }), { since: 26 }],
  ["files: YAML 1.1, a key twice, two documents", "alice", () => useFiles(yaml)],
  ["files: UTF-16, as PowerShell writes it", "alice", () => useFiles(Buffer.from(`\ufeff${yaml.replaceAll("\n", "\r\n")}`, "utf16le"))],
  ["files: none", "anonymous", () => ({})],

  ["proxy: HTTP", "proxy alice", () => use({ ...proxy, ...hidden })],
  ["proxy: HTTP, IPv6 server", "proxy alice", () => use({ ...proxy, server: "https://[2001:db8::1]:6443" })],
  ["proxy: HTTP, password", "proxy(bob:p@ss) alice", () => use({ "proxy-url": "http://bob:p%40ss@[2001:db8::1]:3128" })],
  ["proxy: HTTP, wrong server name", "fails", () => use({ ...proxy, server: hidden.server })],
  ["proxy: HTTPS", "proxy alice", () => use({ "proxy-url": "https://api.test:3129" })],
  ["proxy: HTTPS, wrong proxy name", "fails", () => use({ "proxy-url": "https://127.0.0.1:3129" })],
  ["proxy: SOCKS5", "socks alice", () => use({ ...socks, ...hidden })],
  ["proxy: SOCKS5, insecure, certificate", "socks carol", () => use({ ...socks, ...insecure }, asClient(carol))],
  ["proxy: down", "fails", () => use({ "proxy-url": "http://bob:secret@192.0.2.1:9" })],
  ["proxy: HTTPS_PROXY", "proxy alice", () => ({ ...use(), HTTPS_PROXY: "192.0.2.1:3128" })],
  ["proxy: NO_PROXY", "alice", () => ({ ...use(), HTTPS_PROXY: "192.0.2.1:3128", NO_PROXY: ".svc, 192.0.2.0/24" })],

  ["Pod: IPv6", "pod in jobs", () => inPod("2001:db8::1")],
  ["Pod: host name, POD_NAMESPACE", "pod in shop", () => ({ ...inPod("localhost"), POD_NAMESPACE: "shop" })],
  ["Pod: HTTPS_PROXY", "proxy pod in jobs", () => ({ ...inPod(), HTTPS_PROXY: "192.0.2.1:3128" })],
  ["Pod: ~/.kube/config", "other-cluster bob in jobs", () => (write(".kube/config", otherCluster), inPod())],
  ["Pod: empty ~/.kube/config", "pod in jobs", () => (write(".kube/config", ""), inPod())],
  ["Pod: KUBECONFIG names a missing file", "pod in jobs", () => ({ ...inPod(), KUBECONFIG: "/missing" })],
  ["Pod: intermediate CA", "pod in jobs", () => (present(belowIntermediate), inPod("192.0.2.1", "6443", intermediate))],

  ["CA: the system trusts it", "alice", () => (write("/etc/ssl/certs/ca-certificates.crt", authority.cert), use(noCa)), { typed: "" }],
  ["CA: nobody trusts it", "fails", () => use(noCa)],
  ["CA: after a damaged one", "alice", () => use({ "certificate-authority": write("junk", `hello\n-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n${authority.cert}`) })],
  ["CA: intermediate", "alice", () => serve(belowIntermediate, intermediate)],
  ["CA: intermediate, by proxy", "proxy alice", () => serve(belowIntermediate, intermediate, proxy)],
  ["CA: sibling of the intermediate", "fails", () => serve({ ...belowIntermediate, cert: belowIntermediate.cert + intermediate.cert }, sibling)],
  ["CA: a stranger with its name", "fails", () => serveBelow(createAuthority(directory, "stranger", { commonName: "ca" }), authority)],
  ["CA: signed with SHA-1", "alice", () => serveBelow(createAuthority(directory, "old", { flags: ["-sha1"] }))],
  ["CA: 1024-bit key", "alice", () => serveBelow(createAuthority(directory, "weak", { keyType: "rsa:1024" }))],
  ["certificate: in place of a CA", "alice", () => serve(serverCertificate, serverCertificate)],
  ["certificate: only a common name", "fails", () => serve(issue("odd", { commonName: "api.test" }), authority, { server: "https://api.test:6443" })],
  ["certificate: 1024-bit key", "alice", () => serve(issue("odd", { hosts, keyType: "rsa:1024" }))],
  ["certificate: the subject of its CA", "alice", () => serve(issue("odd", { hosts, commonName: "ca", extensions: ["authorityKeyIdentifier=none"] }))],
  ["certificate: nsCertType client", "alice", () => serve(issue("odd", { hosts, extensions: ["nsCertType=client"] }))],
]
