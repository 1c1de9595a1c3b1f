import { startEmbeddedApi } from "../../../lab/api-server/index.ts"
import { convertersByCrdName } from "../../../kubernetes/resources/convert.ts"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import type { ApiCall } from "../../dev-cluster/roles.ts"
import { findApiServerBinaries, startKubeApiServer } from "../../dev-cluster/programs/api-server.ts"

/** An API server to run the scenarios against. */
export interface Server {
  readonly kind: "embedded" | "kube-apiserver" | "given"
  /** The path of an administrator's kubeconfig. */
  readonly kubeconfig: string
  /** True if the server authenticates and authorizes users. */
  readonly users: boolean
  /** True if the server can call webhooks on this machine. */
  readonly callsWebhooks: boolean
  /** Returns the API calls of controllers and speakers so far. Omitted if the server has no audit log. */
  readonly calls?: () => readonly ApiCall[]
  /** Takes a snapshot of etcd, and returns a function that restores it. Absent if the server does not use an etcd that the test started. */
  readonly snapshot?: () => () => Promise<void>
  readonly stop: () => Promise<void>
}

/** Starts the embedded API server in this process. */
export async function embeddedServer(): Promise<Server> {
  const directory = mkdtempSync(path.join(tmpdir(), "troupe-embedded-"))
  const api = await startEmbeddedApi({
    listen: [{}],
    definitions: [],
    conversions: convertersByCrdName,
    serviceCidrs: ["10.96.0.0/16", "fd00:10:96::/112"],
  })
  const kubeconfig = path.join(directory, "kubeconfig")
  const content = {
    clusters: [{ name: "embedded", cluster: { server: api.url } }],
    users: [{ name: "anybody", user: {} }],
    contexts: [{ name: "embedded", context: { cluster: "embedded", user: "anybody" } }],
    "current-context": "embedded",
  }
  writeFileSync(kubeconfig, JSON.stringify({ apiVersion: "v1", kind: "Config", ...content }))
  const stop = async () => {
    await api.close()
    rmSync(directory, { recursive: true })
  }
  return { kind: "embedded", kubeconfig, users: false, callsWebhooks: false, stop }
}

/** Uses the cluster of `TROUPE_TEST_KUBECONFIG`, or starts etcd and kube-apiserver. Returns the reason if neither is available. */
export async function realServer(): Promise<{ readonly start: () => Promise<Server> } | string> {
  const external = process.env["TROUPE_TEST_KUBECONFIG"]
  if (external) {
    const server: Server = {
      kind: "given",
      kubeconfig: external,
      users: true,
      callsWebhooks: false,
      stop: async () => {},
    }
    return { start: async () => server }
  }
  const found = await findApiServerBinaries()
  if (typeof found === "string") return found
  return {
    start: async () => {
      const server = await startKubeApiServer(found)
      return { kind: "kube-apiserver", ...server, users: true, callsWebhooks: true }
    },
  }
}
