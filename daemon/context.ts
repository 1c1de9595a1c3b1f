import fs from "node:fs"
import type { Log } from "../common/log.ts"
import type { SharedFlags } from "./flags/daemon.ts"
import pkg from "../package.json" with { type: "json" }
import { UserError } from "../common/user-error.ts"
import { type Flag, type FlagValues, formatFlagHelp, parseFlags } from "./flags/parse.ts"
import { type TlsSettings, parseTlsSettings } from "./flags/tls.ts"
import { isLogLevel, createJsonLogger, type LogLevel } from "./logging.ts"
import { setFatalLog } from "./fatal.ts"
import { createHealthHandler } from "./http/health.ts"
import { HttpPorts } from "./http/ports.ts"
import { runHandlers, type HttpHandler, serveHttp } from "./http/serve.ts"
import { waitForSignal, type ShutdownCause } from "./signals.ts"

/** The parsed flags, the logger and the HTTP ports. The controller and the speaker both set these up first. */
export interface DaemonContext<Flags = SharedFlags> {
  readonly flags: Flags
  readonly log: Log
  readonly logLevel: LogLevel
  /** TLS settings of the metrics and webhook ports. */
  readonly tls: TlsSettings
  /** The namespace in which Troupe is installed. */
  readonly namespace: string
  readonly ports: HttpPorts
  /** Replaces the handlers of the health port. */
  readonly setHealthHandlers: (handlers: readonly HttpHandler[]) => void
  /** Resolves when a shutdown is requested. */
  readonly shutdownRequested: Promise<ShutdownCause>
}

/** The role, description and flags of the controller or the speaker. They are available before its main code is loaded. */
export interface DaemonDefinition<F extends Flag> {
  readonly role: "controller" | "speaker"
  /** The first line of the output of `--help`. */
  readonly description: string
  readonly flags: readonly F[]
  readonly healthHost: string
}

const namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

/**
 * Parses the flags, creates the log, installs signal handlers and opens the health port. Returns undefined after
 * `--help`.
 * @throws {UserError} if a flag is invalid.
 */
export function initializeDaemon<F extends Flag>(
  { role, description, flags: definitions, healthHost }: DaemonDefinition<F>,
  args: readonly string[],
): DaemonContext<FlagValues<F> & SharedFlags> | undefined {
  if (args.some((arg) => /^--?(h|help)$/.test(arg))) {
    console.log(`${description}\n\nFlags (-x and --x are the same):\n${formatFlagHelp(definitions)}`)
    return undefined
  }

  const parsed = parseFlags(definitions, args, process.env)
  if (!parsed.ok) throw new UserError(`${role}: ${parsed.error}. Run troupe ${role} --help to list the flags.`)
  // Each daemon's list includes the shared flags.
  const flags = parsed.value as FlagValues<F> & SharedFlags

  const logLevel = flags.text("log-level")
  if (!isLogLevel(logLevel)) {
    throw new UserError(`failed to initialize logging: failed to parse log level: ${logLevel}`)
  }
  const log = createJsonLogger(logLevel)
  setFatalLog(log)
  log.info(`Troupe ${role} starting ${pkg.version}`, { version: pkg.version, node: process.version })

  const tls = readTlsSettings(flags, log)
  const namespace = resolveNamespace(flags.text("namespace"))
  const ports = new HttpPorts(log)
  const setHealthHandlers = openHealthPort({ host: healthHost, port: flags.number("health-probe-port") }, ports)
  return {
    flags,
    log,
    logLevel,
    tls,
    namespace,
    ports,
    setHealthHandlers,
    shutdownRequested: waitForSignal(log, flags),
  }
}

/**
 * Opens the health port early, because the rest of the startup can take many seconds on a busy node. The main thread serves
 * the port, so a response proves that the main thread is alive. The liveness probe in `deploy/` waits a minute for a
 * response.
 */
function openHealthPort(
  at: { readonly host: string; readonly port: number },
  ports: HttpPorts,
): DaemonContext["setHealthHandlers"] {
  let handlers: readonly HttpHandler[] = [createHealthHandler(() => "the daemon is starting")]
  if (at.port !== 0) ports.keepOpen("health", () => serveHttp(at, [(request) => runHandlers(handlers, request)]))
  return (next) => {
    handlers = next
  }
}

function readTlsSettings(flags: SharedFlags, log: Log): TlsSettings {
  const names = ["tls-cipher-suites", "tls-curve-preferences", "tls-min-version"] as const
  const settings = parseTlsSettings(flags.text(names[0]), flags.text(names[1]), flags.text(names[2]))
  if (!settings.ok) throw new UserError(`failed to parse TLS configuration: ${settings.error}`)
  log.info("loaded the TLS settings for the metrics and webhook servers", {
    op: "startup",
    ...Object.fromEntries(names.map((name) => [name, flags.text(name)])),
  })
  return settings.value
}

function resolveNamespace(flag: string): string {
  if (flag !== "") return flag
  try {
    return fs.readFileSync(namespaceFile, "utf8").trim()
  } catch {
    throw new UserError(
      "Unable to get namespace from pod service account data, please specify --namespace or METALLB_NAMESPACE: there is " +
        `no ${namespaceFile}`,
    )
  }
}
