import { type ChildProcess, spawn } from "node:child_process"
import { generateKeyPairSync, randomBytes } from "node:crypto"
import {
  closeSync,
  cpSync,
  existsSync,
  mkdtempSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs"
import { createServer } from "node:net"
import { tmpdir } from "node:os"
import path from "node:path"
import { loadApiClient } from "../../../kubernetes/client/connection/load.ts"
import { isInstalled } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import type { ApiCall } from "../roles.ts"
import { buildAuditArguments, readAuditedCalls } from "./audit.ts"
import { getProgramPath, findMissingPrerequisite } from "./build.ts"
import { killAndWait } from "../process.ts"

/** Paths of etcd and kube-apiserver. The latter may have to be built first. */
export interface ApiServerBinaries {
  readonly etcd: string
  readonly kubeApiServer: () => Promise<string>
}

/**
 * Finds etcd and kube-apiserver in `KUBEBUILDER_ASSETS`. Without that variable, uses the installed etcd and builds kube-apiserver
 * from source. Returns an error message if either program is unavailable.
 */
export async function findApiServerBinaries(): Promise<ApiServerBinaries | string> {
  const assets = process.env["KUBEBUILDER_ASSETS"]
  if (assets) {
    const [etcd = "", server = ""] = ["etcd", "kube-apiserver"].map((name) => path.join(assets, name))
    return existsSync(etcd) && existsSync(server)
      ? { etcd, kubeApiServer: async () => server }
      : `the KUBEBUILDER_ASSETS directory ${assets} must contain etcd and kube-apiserver`
  }
  if (!(await isInstalled("etcd"))) return "needs etcd (Debian: etcd-server), or KUBEBUILDER_ASSETS"
  const reason = findMissingPrerequisite()
  return reason === undefined
    ? { etcd: "etcd", kubeApiServer: () => getProgramPath("kube-apiserver") }
    : `${reason}, or KUBEBUILDER_ASSETS`
}

export interface KubeApiServer {
  /** Path of the administrator's kubeconfig. */
  readonly kubeconfig: string
  /** Returns the distinct API calls of controller and speaker from the audit log. */
  readonly calls: () => readonly ApiCall[]
  /** Copies etcd's data. The returned function restarts etcd and kube-apiserver from this copy. */
  readonly snapshot: () => () => Promise<void>
  readonly stop: () => Promise<void>
}

const startWithinMs = 180_000
const portAttempts = 3
/** The path of the self-signed certificate that the API server generates, relative to its directory. */
const authority = "certificates/apiserver.crt"

/**
 * Starts etcd and a dual-stack kube-apiserver with RBAC on loopback. There is no controller manager, and so no garbage
 * collection.
 * @throws {Error} if the API server does not become ready.
 */
export async function startKubeApiServer(binaries: ApiServerBinaries): Promise<KubeApiServer> {
  const server = await binaries.kubeApiServer()
  const directory = mkdtempSync(path.join(tmpdir(), "troupe-kube-"))
  const children: ChildProcess[] = []
  // Stop the processes even if the test run is interrupted.
  const atExit = () => {
    for (const child of children) child.kill("SIGKILL")
  }
  process.once("exit", atExit)
  const endAll = async () => {
    for (const child of children.splice(0).toReversed()) if (!hasExited(child)) await killAndWait(child)
  }
  const stop = async () => {
    process.removeListener("exit", atExit)
    await endAll()
    rmSync(directory, { recursive: true, force: true })
  }

  try {
    children.push(startEtcd(binaries.etcd, directory))
    const [token = ""] = writeCredentials(directory, [adminUser]).values()
    const audit = buildAuditArguments(directory)
    // Retry with a new port, because another process may bind the free port before the API server does.
    for (let attempt = 1; ; attempt++) {
      const port = await findFreePort()
      const kubeconfig = path.join(directory, "kubeconfig")
      writeKubeconfig(kubeconfig, `https://127.0.0.1:${port}`, authority, token)

      const tryStart = () => {
        const child = launch(server, [...buildLoopbackArguments(port), ...audit], directory, "kube-apiserver")
        children.push(child)
        return waitUntilReady(child, directory, kubeconfig)
      }

      const snapshot = () => {
        const putBack = copyData(children[0], directory)
        return async () => {
          await endAll()
          putBack()
          children.push(startEtcd(binaries.etcd, directory))
          if (!(await tryStart())) throw createStartError(directory)
        }
      }

      if (await tryStart()) return { kubeconfig, stop, snapshot, calls: () => readAuditedCalls(directory) }
      if (attempt === portAttempts) throw createStartError(directory)
    }
  } catch (error) {
    await stop()
    throw error
  }
}

const createStartError = (directory: string): Error => {
  const lines = readFileSync(path.join(directory, "kube-apiserver.log"), "utf8").split("\n")
  return new Error(`kube-apiserver failed to start. Its log ends with:\n${lines.slice(-12).join("\n")}`)
}

/** Copies the data directory while etcd is paused. Returns a function that replaces the directory with the copy. */
function copyData(etcd: ChildProcess | undefined, directory: string): () => void {
  const [data, copy] = [path.join(directory, "data"), path.join(directory, "snapshot")]
  etcd?.kill("SIGSTOP")
  try {
    cpSync(data, copy, { recursive: true })
  } finally {
    etcd?.kill("SIGCONT")
  }
  return () => {
    rmSync(data, { recursive: true })
    renameSync(copy, data)
  }
}

/** Starts etcd on Unix sockets, which avoids port conflicts. */
function startEtcd(program: string, directory: string): ChildProcess {
  const peer = "http://127.0.0.1:2380"
  // Remove the socket files that a killed etcd may have left behind.
  for (const socket of ["etcd.sock:0", "peer.sock:0"]) rmSync(path.join(directory, socket), { force: true })
  return launch(
    program,
    [
      "--data-dir=data",
      "--listen-client-urls=unix://etcd.sock:0",
      "--advertise-client-urls=unix://etcd.sock:0",
      "--listen-peer-urls=unix://peer.sock:0",
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=default=${peer}`,
    ],
    directory,
    "etcd",
  )
}

/** A user of the API server, as a line of its token file. */
export interface ApiUser {
  readonly name: string
  readonly group?: string
}

/** A user who has all permissions on the API server. */
export const adminUser: ApiUser = { name: "admin", group: "system:masters" }

/** Writes the ServiceAccount signing key and the token file. Returns the tokens by user name. */
export function writeCredentials(directory: string, users: readonly ApiUser[]): ReadonlyMap<string, string> {
  const key = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey
  const pem = key.export({ type: "pkcs1", format: "pem" })
  writeFileSync(path.join(directory, "service-account.key"), pem, { mode: 0o600 })
  const tokens = new Map(users.map(({ name }) => [name, randomBytes(24).toString("hex")]))
  const lines = users.map(({ name, group = "" }) => `${tokens.get(name)},${name},${name},${group}\n`)
  writeFileSync(path.join(directory, "tokens.csv"), lines.join(""), { mode: 0o600 })
  return tokens
}

/** Returns the flags that all test API servers share. `directory` holds the files of `writeCredentials`. */
export const buildServerArguments = (directory: string, isIpv6Only = false): readonly string[] => [
  `--cert-dir=${directory}/certificates`,
  `--service-cluster-ip-range=${isIpv6Only ? "" : "10.96.0.0/16,"}fd00:10:96::/112`,
  "--service-account-issuer=https://kubernetes.default.svc",
  `--service-account-key-file=${directory}/service-account.key`,
  `--service-account-signing-key-file=${directory}/service-account.key`,
  `--token-auth-file=${directory}/tokens.csv`,
  "--profiling=false",
]

const buildLoopbackArguments = (port: number): readonly string[] => [
  "--etcd-servers=unix://etcd.sock:0",
  "--bind-address=127.0.0.1",
  "--advertise-address=127.0.0.1",
  `--secure-port=${port}`,
  "--endpoint-reconciler-type=none",
  "--authorization-mode=RBAC",
  ...buildServerArguments("."),
]

function launch(command: string, args: readonly string[], directory: string, name: string): ChildProcess {
  const log = openSync(path.join(directory, `${name}.log`), "a")
  // Use a minimal environment, so that the child does not inherit HTTP_PROXY and similar variables.
  const env = { PATH: process.env["PATH"] ?? "", HOME: directory }
  const child = spawn(command, args, { cwd: directory, env, stdio: ["ignore", log, log] })
  closeSync(log)
  child.on("error", () => undefined)
  return child
}

const hasExited = (child: ChildProcess): boolean =>
  child.pid === undefined || child.exitCode !== null || child.signalCode !== null

/** Waits for `/readyz` and for the Service `kubernetes`, which the server creates only afterward. Returns false if the process has exited. */
async function waitUntilReady(child: ChildProcess, directory: string, kubeconfig: string): Promise<boolean> {
  const certificate = path.join(directory, authority)
  const isWritten = () => existsSync(certificate) && readFileSync(certificate, "utf8").includes("END CERTIFICATE")
  await pollUntil(
    "waiting for the API server's certificate",
    startWithinMs,
    async () => hasExited(child) || isWritten(),
  )
  if (hasExited(child)) return false
  const cluster = await loadApiClient({ kubeconfig })
  if (!cluster.ok) throw new Error(cluster.error)
  try {
    for (const at of ["/readyz", "/api/v1/namespaces/default/services/kubernetes"])
      await pollUntil(`waiting for the API server to serve ${at}`, startWithinMs, async () => {
        const response = await cluster.value.open({ verb: "get", path: at, resource: "readyz" })
        if (response.ok) response.value.destroy()
        return hasExited(child) || response.ok
      })
    return !hasExited(child)
  } finally {
    await cluster.value.close()
  }
}

/** Writes a kubeconfig. `caFile` is the path of the CA certificate, absolute or relative to the kubeconfig. */
export function writeKubeconfig(file: string, server: string, caFile: string, token: string): void {
  const content = {
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name: "test", cluster: { server, "certificate-authority": caFile } }],
    users: [{ name: "admin", user: { token } }],
    contexts: [{ name: "test", context: { cluster: "test", user: "admin" } }],
    "current-context": "test",
  }
  writeFileSync(file, JSON.stringify(content), { mode: 0o600 })
}

function findFreePort(): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer()
    server.on("error", reject)
    server.listen(0, "127.0.0.1", () => {
      const at = server.address()
      server.close(() => resolve(typeof at === "object" && at !== null ? at.port : 0))
    })
  })
}
