import fs from "node:fs"
import pkg from "../package.json" with { type: "json" }
import type { Log } from "../supervision/actor.ts"
import { UserError } from "../common/user-error.ts"
import { type Flag, type FlagValues, flagHelp, parseFlags } from "./flags/parse.ts"
import { type TlsSettings, tlsSettings } from "./flags/tls.ts"
import { isLogLevel, jsonLog, type LogLevel } from "./logging.ts"
import { fatalGoesTo } from "./fatal.ts"
import { healthHandler } from "./http/health.ts"
import { Ports } from "./http/ports.ts"
import { firstAnswer, type Handler, serve } from "./http/serve.ts"
import { signalled, type Why } from "./signals.ts"
import type { SpeakerConfig } from "../actors/speaker.ts"
import type { Environment } from "../supervision/environment.ts"

/** What is the same for both daemons before anything runs. */
export interface Begun {
  readonly flags: FlagValues
  readonly log: Log
  readonly logLevel: LogLevel
  /** Of /metrics and webhooks. */
  readonly tls: TlsSettings
  /** Where the custom resources are. */
  readonly namespace: string
  readonly ports: Ports
  /** What the health port answers from now on. */
  readonly answer: (handlers: readonly Handler[]) => void
  /** Somebody wants this process to end. */
  readonly signalled: Promise<Why>
  /** Set if the speaker runs inside the lab's process, on a simulated host. */
  readonly simulation?: {
    readonly environment: Environment
    /** Replaces worker threads by the same actors in that environment. */
    readonly inlineThreads: (threads: SpeakerConfig["threads"]) => SpeakerConfig["threads"]
  }
}

/** One of the daemons, before its code is loaded. */
export interface Daemon {
  readonly role: "controller" | "speaker"
  readonly about: string
  readonly flags: readonly Flag[]
  readonly healthHost: string
}

const namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

/**
 * Parses the flags, begins the log, hears signals and opens the health port. Undefined after `--help`; a UserError for
 * anything that is wrong.
 */
export function begin({ role, about, flags: known, healthHost }: Daemon, args: readonly string[]): Begun | undefined {
  if (args.some((arg) => /^--?(h|help)$/.test(arg))) {
    console.log(`troupe ${role}: ${about}\n\nFlags (-x and --x are the same):\n${flagHelp(known)}`)
    return undefined
  }
  const parsed = parseFlags(known, args, process.env)
  if (!parsed.ok) throw new UserError(`${role}: ${parsed.error} (troupe ${role} --help lists the flags)`)
  const flags = parsed.value
  const logLevel = flags.text("log-level")
  if (!isLogLevel(logLevel)) {
    throw new UserError(`failed to initialize logging: failed to parse log level: ${logLevel}`)
  }
  const log = jsonLog(logLevel)
  fatalGoesTo(log)
  log.info(`Troupe ${role} starting ${pkg.version}`, { version: pkg.version, node: process.version })
  const tls = tlsOf(flags, log)
  const namespace = namespaceOf(flags.text("namespace"))
  const ports = new Ports(log)
  const answer = openHealthPort({ host: healthHost, port: flags.number("health-probe-port") }, ports)
  return { flags, log, logLevel, tls, namespace, ports, answer, signalled: signalled(log, flags) }
}

/**
 * First of all: the rest may take many seconds on a busy node, and kubelet must not take this process for dead.
 *
 * The main thread answers. That makes each answer a sign of its life. A thread for this alone would cost 14 MB. Instead
 * kubelet is told to wait a minute for an answer (`deploy/`): the kernel accepts its connection meanwhile.
 */
function openHealthPort(at: { readonly host: string; readonly port: number }, ports: Ports): Begun["answer"] {
  let handlers: readonly Handler[] = [healthHandler(() => "it is starting")]
  if (at.port !== 0) ports.keepOpen("health", () => serve(at, [(asked) => firstAnswer(handlers, asked)]))
  return (next) => {
    handlers = next
  }
}

function tlsOf(flags: FlagValues, log: Log): TlsSettings {
  const names = ["tls-cipher-suites", "tls-curve-preferences", "tls-min-version"] as const
  const [suites, curves, version] = names.map((name) => flags.text(name))
  const settings = tlsSettings(suites ?? "", curves ?? "", version ?? "")
  if (!settings.ok) throw new UserError(`failed to parse TLS configuration: ${settings.error}`)
  log.info("TLS of /metrics and webhooks", {
    op: "startup",
    ...Object.fromEntries(names.map((name) => [name, flags.text(name)])),
  })
  return settings.value
}

function namespaceOf(flag: string): string {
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
