// Runs the code of daemon/ from the command line to the shutdown, without threads, sockets or an API server. What would start
// those is replaced by a fake that records its settings.
import { registerHooks } from "node:module"
import { Readable } from "node:stream"
import { setImmediate } from "node:timers/promises"
import { err, ok, type Result } from "../../common/result.ts"
import { controllerFlags, speakerFlags } from "../../daemon/flags/daemon.ts"
import type { HandlerRequest, HttpHandler } from "../../daemon/http/serve.ts"

export type Role = "controller" | "speaker"

/** What a daemon has handed to the fakes. An actor's configuration is under its path, such as `/speaker`. */
export type Settings = Record<string, unknown>

let settings: Settings = {}
let started = Promise.withResolvers<void>()

const ignore = () => undefined
const stoppable = { stop: ignore }
const pending = () => new Promise(ignore)

/** Returns a fake that records one of its arguments under `name`. */
const record =
  (name: string, result?: unknown, index = 0) =>
  (...args: unknown[]) => {
    settings[name] = args[index]
    return result
  }

const cluster = {
  async request(request: unknown) {
    settings["request"] = request
    return err({ kind: "refused", status: 404, message: "not found" })
  },
  close: ignore,
}

const system = {
  spawn({ id, config }: { id: string; config: unknown }) {
    settings[`/${id}`] = config
    return { path: `/${id}` }
  },
  async ask(_: unknown, createRequest: () => { kind: string }) {
    const request = createRequest()
    settings[request.kind] = request
    // Only the history answers, with an empty page.
    return request.kind === "read" ? ok({ lines: [] }) : err({ kind: "timeout" })
  },
  send(_: unknown, message: { kind: string }) {
    settings[message.kind] = message
  },
  kill: () => true,
  stop: ignore,
  /** A daemon watches for its end once it has started everything. */
  get exited() {
    started.resolve()
    return pending()
  },
}

function createClusterApi(_: unknown, options: unknown) {
  // The timers of a daemon outlive its run, and must not count for the next one.
  const own = Object.assign(settings, { api: options, connectionChecks: 0 })
  return {
    watch: (_: unknown, { synced }: { synced: () => void }) => synced(),
    checkConnection: () => own.connectionChecks++,
    frrK8s: record("frrK8s", {}),
    keepConfigurationState: ignore,
    stop: ignore,
  }
}

class HttpPorts {
  keepOpen(name: string, open: () => Promise<Result<unknown, string>>) {
    void open().then((opened) => (settings[`${name}-port`] = opened.ok ? opened.value : opened))
    return { server: () => ({}) }
  }
}

function rotateCertificates(options: { serve: () => void }) {
  settings["rotation"] = options
  options.serve()
  return stoppable
}

/** An election whose Lease is forbidden, and has no holder. */
const election = { ...stoppable, isForbidden: () => true, getHolder: () => "", isLeader: () => false }
const log = { debug: ignore, info: ignore, warn: ignore, error: ignore }

/** The exports that the files of daemon/ get in place of the real ones. */
const fakes: Readonly<Record<string, object>> = {
  "daemon/bind-address.ts": { checkBindAddress: record("bindCheck") },
  "daemon/boot.ts": {
    createBootCheck(hasJustBooted: boolean, isInRollout: () => unknown) {
      settings["bootCheck"] = hasJustBooted
      isInRollout()
      return () => false
    },
  },
  "daemon/frr/files-host.ts": { createFrrSidecarClient: record("sidecar", stoppable) },
  "daemon/frr/hand-over.ts": { takeOverFromFrrK8s: record("takeOver", pending(), 2) },
  "daemon/history-files.ts": {
    HistoryFileWriter: class {
      readonly file: string
      constructor(file: string) {
        this.file = file
      }
    },
  },
  "daemon/http/certificate-files.ts": { watchCertificateFiles: record("certificateFiles", stoppable) },
  "daemon/http/metrics-port.ts": { startMetricsServer: async (options: unknown) => ok(options) },
  "daemon/http/ports.ts": { HttpPorts },
  "daemon/http/profiling.ts": { startProfiling: () => ({}) },
  "daemon/http/serve.ts": { serveHttp: async (at: object, handlers: unknown) => ok({ ...at, handlers }) },
  "daemon/logging.ts": { createJsonLogger: record("logLevel", log) },
  "daemon/witness/redis-store.ts": { openRedisStore: record("redis", { exchange: ignore, close: ignore }) },
  "io/priority.ts": { disableParallelGc: ignore },
  "kubernetes/certificates/rotation.ts": { rotateCertificates },
  "kubernetes/client/cluster-api.ts": { createClusterApi },
  "kubernetes/client/connection/load.ts": {
    loadApiClient({ adapt, ...options }: { adapt?: (login: object) => unknown }) {
      adapt?.({ server: "https://10.96.0.1" })
      return record("client", ok(cluster))(options)
    },
  },
  "kubernetes/client/lease/election.ts": { startLeaderElection: record("lease", ok(election), 1) },
  "kubernetes/client/watch/informer.ts": { startInformer: record("informer", { ...stoppable, listen: ignore }) },
  "kubernetes/client/writers/config-map-store.ts": {
    openConfigMapStore: (_: unknown, namespace: string, name: string) => ({
      watch: record(`${namespace}/${name}`, stoppable),
    }),
  },
  "kubernetes/client/writers/initial-pool.ts": {
    createInitialPoolWriter: record("initialPool", { ...stoppable, ensure: ignore, isCreating: () => false }),
  },
  "kubernetes/client/writers/memberlist-secret.ts": { ensureMemberlistSecret: record("gossipSecret", ok("exists"), 1) },
  "kubernetes/client/writers/own-pod.ts": {
    watchPodDeletion: record("podWatch", () => false, 2),
    isInRollout: record("rollout", false, 1),
  },
  "kubernetes/webhooks/handler.ts": { createWebhookHandler: record("webhooks", stoppable) },
  "supervision/system.ts": { startActorSystem: () => system },
}

const root = new URL("../../", import.meta.url).href
Object.assign(globalThis, { daemonFakes: fakes })
registerHooks({
  resolve(specifier, context, resolveNext) {
    const resolved = resolveNext(specifier, context)
    const file = resolved.url.slice(root.length)
    const fake = fakes[file]
    if (fake === undefined || !context.parentURL?.startsWith(`${root}daemon/`)) return resolved
    // A module's own exports hide those of `export *`.
    const source = `export * from ${JSON.stringify(resolved.url)}
      export const { ${Object.keys(fake).join()} } = daemonFakes[${JSON.stringify(file)}]`
    return { url: `data:text/javascript,${encodeURIComponent(source)}` }
  },
})

// A static import would be resolved before the hook exists.
const { initializeDaemon } = await import("../../daemon/context.ts")
const { runController } = await import("../../daemon/controller.ts")
const { runSpeaker } = await import("../../daemon/speaker.ts")
const { runHandlers } = await import("../../daemon/http/serve.ts")

function start(role: Role, args: readonly string[]): Promise<number> {
  const definition = { role, description: "", healthHost: "127.0.0.1" }
  if (role === "speaker") {
    const context = initializeDaemon({ ...definition, flags: speakerFlags }, args)
    if (context !== undefined) return runSpeaker(context)
  } else {
    const context = initializeDaemon({ ...definition, flags: controllerFlags }, args)
    if (context !== undefined) return runController(context)
  }
  throw new Error("the daemon has only printed its help")
}

/**
 * Starts a daemon, calls `whileRunning`, and stops it with SIGTERM. Its standard input ends just before that. Runs cannot overlap.
 * @param words Flags, and variables such as `METALLB_BGP_TYPE=frr`.
 */
export async function runDaemon(
  role: Role,
  words: readonly string[],
  whileRunning: (settings: Settings) => unknown = useDaemon,
): Promise<Settings> {
  settings = {}
  started = Promise.withResolvers()
  const { env } = process
  const stdin = new Readable({ read: ignore })
  const { args = [], variables = [] } = Object.groupBy(words, (word) => (word.startsWith("-") ? "args" : "variables"))
  Object.defineProperty(process, "stdin", { value: stdin, configurable: true })
  process.env = Object.fromEntries(variables.map((variable) => variable.split("="))) as typeof env
  try {
    let hasEnded = false
    const ended = start(role, args).finally(() => (hasEnded = true))
    await Promise.race([ended, started.promise])
    // The fakes do no I/O, so one turn of the event loop settles their promises.
    await setImmediate()
    await whileRunning(settings)

    stdin.push(null)
    await setImmediate()
    settings["hasStopped"] = hasEnded
    process.emit("SIGTERM")
    await ended
    return settings
  } finally {
    process.env = env
    for (const signal of ["SIGINT", "SIGQUIT", "SIGTERM"]) process.removeAllListeners(signal)
  }
}

/** Reveals the settings that a daemon reads only on demand. */
async function useDaemon(settings: Settings): Promise<void> {
  const witness = (await readSetting(settings, "/speaker.witness")) as { exchange: () => unknown } | undefined
  await witness?.exchange()
  const checks = (await readSetting(settings, "/speaker.healthChecks")) as { hasJustBooted: () => boolean } | undefined
  settings["hasJustBooted"] = checks?.hasJustBooted()

  for (const port of ["health-port", "debug-port"]) {
    const handlers = ((await readSetting(settings, `${port}.handlers`)) ?? []) as HttpHandler[]
    const request = async (method: string, path: string, query = "") => {
      const head = { method, path, query: new URLSearchParams(query), isLocal: true, header: () => "" }
      return runHandlers(handlers, head as unknown as HandlerRequest)
    }
    settings[`${port}-replies`] = {
      ready: await request("GET", "/readyz"),
      history: await request("GET", "/debug/history"),
      kill: await request("POST", "/debug/actors/kill", "path=/history"),
    }
  }
}

/** Follows a path such as `/speaker.threads.layer2`, also through promises. */
export async function readSetting(settings: Settings, path: string): Promise<unknown> {
  let value: unknown = settings
  for (const key of path.split(".")) value = await (value as Settings | undefined)?.[key]
  return value
}
