import { spawn } from "node:child_process"
import path from "node:path"
import type { ClientConnection, ClientMachine, ClientTarget, Neighbor } from "../../../diagnosis/input.ts"
import { findDefaultKubeconfig } from "../../../kubernetes/client/connection/default-config.ts"
import type { ClusterSelection } from "../connect/cluster.ts"
import { findLabByKubeconfig, getLabNamespace, readLabProcessId } from "../connect/local-labs.ts"
import { connectSeries, listOwnAddresses } from "./connect.ts"
import { readNeighbors } from "./neighbors.ts"
import { noDebugSignalFlag } from "../../../common/debug-signal.ts"

/** In the bundle, the extension differs. */
const connectProgram = path.join(import.meta.dirname, `connect-process${path.extname(import.meta.filename)}`)

/** A request to the process in another network namespace. */
export type ClientRequest =
  | { readonly target: ClientTarget; readonly count: number }
  | { readonly addresses: readonly string[]; readonly solicited: readonly string[] }

/** The place from which `troupe diagnose` connects to Services. */
export interface TestClient {
  readonly machine: ClientMachine
  /** Resolves to undefined if the attempts could not be made. */
  connect(target: ClientTarget, count: number): Promise<readonly ClientConnection[] | undefined>
  readNeighbors(addresses: readonly string[], solicited: readonly string[]): Promise<readonly Neighbor[] | undefined>
  close(): void
}

/**
 * Returns this machine, the client of a local cluster, or the network namespace that `TROUPE_CLIENT_NETNS` names.
 * Returns undefined if the namespace cannot be entered: outside it, the addresses would belong to strangers.
 */
export async function openTestClient({ kubeconfig }: ClusterSelection): Promise<TestClient | undefined> {
  const files = kubeconfig === undefined ? findDefaultKubeconfig() : [kubeconfig]
  // A kubeconfig beside the lab's own is that of another of its users.
  const labs = (files === "in-cluster" ? [] : (files ?? [])).map((file) =>
    findLabByKubeconfig(path.join(path.dirname(file), "kubeconfig")),
  )
  const [lab] = labs
  // Merged files do not tell whose network the addresses belong to.
  if (labs.some((other) => other !== lab)) return undefined
  if (lab !== undefined) return enterLabClient(lab)

  const namespace = process.env["TROUPE_CLIENT_NETNS"]
  if (namespace) return enterNamespace(namespace, "host")

  const kind = files === "in-cluster" ? "pod" : "host"
  return {
    machine: { kind, addresses: listOwnAddresses() },
    connect: connectSeries,
    readNeighbors,
    close: () => undefined,
  }
}

/** A lab that runs without root has its network namespaces inside its own user and mount namespace. */
async function enterLabClient(lab: string): Promise<TestClient | undefined> {
  const namespace = getLabNamespace(lab, "client")
  const pid = readLabProcessId(lab)
  const client = await enterNamespace(namespace, "lab")
  if (client !== undefined || pid === undefined) return client
  return enterNamespace(namespace, "lab", ["nsenter", `--target=${pid}`, "--user", "--mount", "--preserve-credentials"])
}

async function enterNamespace(
  namespace: string,
  kind: ClientMachine["kind"],
  wrapper: readonly string[] = [],
): Promise<TestClient | undefined> {
  const [program, ...args] = [...wrapper, "ip", "netns", "exec", namespace]
  const child = spawn(program, [...args, process.execPath, noDebugSignalFlag, connectProgram], {
    stdio: ["ignore", "ignore", "ignore", "ipc"],
  })
  const ended = new Promise<undefined>((resolve) => {
    for (const event of ["error", "exit"]) child.on(event, () => resolve(undefined))
  })
  const addresses = await Promise.race([ended, new Promise<string[]>((resolve) => child.once("message", resolve))])
  if (addresses === undefined) return undefined

  const waiting = new Map<number, (result: never) => void>()
  let nextId = 0
  child.on("message", ({ id, result }: { id: number; result: never }) => {
    waiting.get(id)?.(result)
    waiting.delete(id)
  })

  function call<Result>(request: ClientRequest): Promise<Result | undefined> {
    const id = nextId++
    child.send({ id, ...request })
    return Promise.race([ended, new Promise<Result>((resolve) => waiting.set(id, resolve))])
  }

  return {
    machine: { kind, addresses },
    connect: (target, count) => call({ target, count }),
    readNeighbors: (wanted, solicited) => call({ addresses: wanted, solicited }),
    close: () => void child.kill(),
  }
}
