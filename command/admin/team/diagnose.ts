import { omitUndefined } from "../../../common/omit-undefined.ts"
import {
  type ConnectionOrigin,
  expectsAnswer,
  explainNoConnection,
  planConnections,
} from "../../../diagnosis/connections.ts"
import type { ClientTarget } from "../../../diagnosis/input.ts"
import { diagnoseAsTeam, type TeamInput } from "../../../diagnosis/team.ts"
import { listServiceAddresses } from "../../../diagnosis/text.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import type { Service } from "../../../kubernetes/objects.ts"
import { getServiceKey } from "../connect/select-services.ts"
import type { TestClient } from "../diagnose/client.ts"
import type { DiagnoseRequest, DiagnoseResult, TestRun } from "../diagnose/run.ts"
import type { ListsForbiddenError } from "../manifests/cluster.ts"
import { fetchOwnServices, readTeamView } from "./read.ts"

const connectionsPerPort = 2
const maxServicesAtOnce = 8

/** Diagnoses the selected Services from their own namespace's objects, and a connection. */
export async function diagnoseOwnServices(
  cluster: ApiClient,
  run: TestRun,
  refusal: ListsForbiddenError,
): Promise<DiagnoseResult> {
  const { request, service, opening, spared, signal } = run
  const { inputs, unread } = await readTeamView(cluster, await fetchSelected(cluster, service, request))
  const client = await opening

  async function connect({ service }: Pick<TeamInput, "service">): Promise<TeamInput["connections"]> {
    if (request.probe === false) return "--no-probe makes no connection"
    if ((request.from ?? "here") !== "here") return `--from ${request.from} needs the speakers`
    if (signal.aborted) return "--timeout was reached"
    const [address] = listServiceAddresses({ service })
    if (address === undefined) return "there is no address to connect to"
    const origin = omitUndefined<ConnectionOrigin & Pick<TeamInput, "service">>({
      service,
      machine: client?.machine,
      nodes: new Map(),
    })
    const targets = planConnections(origin).filter(expectsAnswer)
    const { connections } = await spared.test(targets, (fresh) => connectAll(client, fresh))
    if (connections.length > 0) return connections
    return explainNoConnection(origin, address) ?? "no port could be tested"
  }

  const diagnoses: DiagnoseResult["diagnoses"][number][] = []
  for (let from = 0; from < inputs.length; from += maxServicesAtOnce) {
    const batch = inputs
      .slice(from, from + maxServicesAtOnce)
      .map(async (input) =>
        diagnoseAsTeam(omitUndefined({ ...input, machine: client?.machine, connections: await connect(input) })),
      )
    diagnoses.push(...(await Promise.all(batch)))
    request.onProgress?.(diagnoses.length, inputs.length)
  }
  return { diagnoses, findings: [], unseen: [refusal.summary, ...unread] }
}

async function fetchSelected(cluster: ApiClient, name: string | undefined, request: DiagnoseRequest) {
  const { only } = request
  if (only === undefined) return fetchOwnServices(cluster, name, request)
  const services: Service[] = []
  for (const namespace of new Set([...only].map((key) => key.slice(0, key.indexOf("/")))))
    services.push(...(await fetchOwnServices(cluster, undefined, { namespace })))
  return services.filter((service) => only.has(getServiceKey(service)))
}

async function connectAll(client: TestClient | undefined, targets: readonly ClientTarget[]) {
  const series = await Promise.all(targets.map(async (target) => client?.connect(target, connectionsPerPort)))
  return { connections: series.flatMap((made) => made ?? []), watched: [] }
}
