import { isIPv6 } from "node:net"
import type { OwnServer } from "../actors/api-address/messages.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { UserError } from "../common/user-error.ts"
import type { ApiAddress } from "../decisions/api-address/settings.ts"
import { type ApiClient, createApiClient } from "../kubernetes/client/connection/api-client.ts"
import type { ClusterLogin } from "../kubernetes/client/connection/login.ts"
import { withoutBrackets } from "../kubernetes/client/connection/proxy.ts"
import { systemTime } from "../kubernetes/client/connection/time.ts"
import { parseApiIp } from "./flags/api-address.ts"
import type { SpeakerFlags } from "./flags/daemon.ts"
import type { ApiAddressConfig } from "../actors/api-address/api-address.ts"
import { createNatTables } from "../io/nftables/nat-tables.ts"
import type { DaemonContext } from "./context.ts"
import { getTableName } from "./draining.ts"
import { connectToCluster } from "./run.ts"

/**
 * Creates a speaker's client, and with `--api-server-address` the settings of the actor `api-address`.
 * @throws {UserError} if a flag or the kubeconfig is invalid.
 */
export async function connectSpeaker(
  context: DaemonContext<SpeakerFlags>,
  hasGossip: boolean,
): Promise<{ readonly cluster: ApiClient; readonly apiAddress: ApiAddressConfig | undefined }> {
  const { flags } = context
  const address = readApiAddress(flags, hasGossip)
  let apiAddress: ApiAddressConfig | undefined
  function adapt(usual: ClusterLogin): ClusterLogin {
    if (address === undefined) return usual
    const { login, server } = connectOwnServer(usual, flags.text("host"), address.ports[0])
    apiAddress = { address, server, openTables: (family) => createNatTables(getTableName(flags), family) }
    return login
  }
  return { cluster: await connectToCluster(context, { adapt }), apiAddress }
}

function readApiAddress(flags: SpeakerFlags, hasGossip: boolean): ApiAddress | undefined {
  const ip = parseApiIp(flags.text("api-server-address"))
  if (ip === undefined) return undefined
  if (!hasGossip || flags.text("host") === "")
    throw new UserError(
      "--api-server-address needs gossip and the node's address: set --ml-bindaddr, --ml-labels and --host",
    )
  const text = flags.text("api-server-ports")
  const [first = 0, ...others] = new Set(text.split(",").map(Number))
  if (![first, ...others].every((port) => Number.isInteger(port) && port > 0 && port < 65_536))
    throw new UserError(`--api-server-ports must be ports with commas between them, not ${JSON.stringify(text)}`)
  const advertisement = flags.text("api-server-advertisement") || undefined
  return omitUndefined<ApiAddress>({ ip, ports: [first, ...others], advertisement })
}

/**
 * Returns the server at this node's address, and a login that tries it first, because after a power cut the cluster IP does not
 * work yet. On a worker of RKE2, the loopback address would lead to another node's server.
 */
export function connectOwnServer(
  login: ClusterLogin,
  host: string,
  port: number,
): { readonly login: ClusterLogin; readonly server: OwnServer } {
  // Whatever listens there must prove to be the API server before it gets the token.
  const name = withoutBrackets(new URL(login.server).hostname)
  async function loadDirect() {
    const { headers, tls } = await login.loadCredentials()
    return { headers, tls: { servername: name, ...tls } }
  }
  const url = `https://${isIPv6(host) ? `[${host}]` : host}:${port}`
  const client = createApiClient({ ...login, server: url, loadCredentials: loadDirect }, systemTime)
  let isShunned = false

  async function loadCredentials() {
    const credentials = await login.loadCredentials()
    return { ...credentials, tls: { ...credentials.tls, nearby: { to: { host, port }, isFirst: !isShunned } } }
  }
  async function askOnce(signal: AbortSignal): ReturnType<OwnServer["ask"]> {
    const reply = await client.open({ verb: "get", path: "/readyz", resource: "readyz", signal })
    if (!reply.ok) return reply.error.kind === "refused" ? reply.error.status : signal.aborted ? "late" : undefined
    reply.value.on("error", () => undefined).resume()
    return 200
  }
  async function ask(timeoutMs: number): ReturnType<OwnServer["ask"]> {
    const signal = AbortSignal.timeout(timeoutMs)
    // The end of one connection does not show that the server has stopped.
    return (await askOnce(signal)) ?? askOnce(signal)
  }
  return {
    login: { ...login, loadCredentials },
    server: { ask, listCertified: () => client.listServerAddresses(), shun: (value) => (isShunned = value) },
  }
}
