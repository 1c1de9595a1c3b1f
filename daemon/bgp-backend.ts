import { hostname } from "node:os"
import path from "node:path"
import type { Log } from "../common/log.ts"
import type { SpeakerFlags } from "./flags/daemon.ts"
import { type FrrActorConfig, frrActor } from "../actors/frr/frr.ts"
import type { BgpCommand } from "../actors/session/messages.ts"
import type { SpeakerConfig } from "../actors/speaker.ts"
import type { FrrHost } from "../config/frr-host.ts"
import type { Actor, ThreadEntry } from "../supervision/actor.ts"
import { systemTime } from "../kubernetes/client/connection/time.ts"
import { UserError } from "../common/user-error.ts"
import { type FrrSidecarClient, createFrrSidecarClient } from "./frr/files-host.ts"
import { getFrrReloaderPaths } from "./frr/reloader-files.ts"
import { queryFrr } from "./frr/vty.ts"
import type { LogLevel } from "./logging.ts"

/** The BGP implementation that a speaker uses. */
export type BgpBackend =
  | { readonly kind: "native" }
  | { readonly kind: "frr"; readonly secrets: "speaker" }
  | {
      readonly kind: "frr-k8s"
      readonly namespace: string
      readonly secrets: NonNullable<SpeakerConfig["frr"]>["secrets"]
    }

/**
 * Selects the backend from `METALLB_BGP_TYPE` and the related flags.
 * @throws {UserError} with MetalLB's message if they are invalid.
 */
export function selectBgpBackend(type = "native", flags: SpeakerFlags, ownNamespace: string): BgpBackend {
  // The result is not needed here. The call validates the debounce flag, which must be valid with every BGP backend.
  readDebounceMs(flags)
  const frrNamespace = flags.text("frrk8s-namespace")
  const isPassthrough = flags.boolean("frrk8s-secret-passthrough")
  if (isPassthrough && type !== "frr-k8s")
    throw new UserError("--frrk8s-secret-passthrough requires METALLB_BGP_TYPE=frr-k8s")
  if (isPassthrough && frrNamespace === "")
    throw new UserError("--frrk8s-secret-passthrough requires --frrk8s-namespace to be set")
  switch (type) {
    case "native":
      return { kind: "native" }
    case "frr-k8s": {
      const namespace = frrNamespace === "" ? ownNamespace : frrNamespace
      return {
        kind: "frr-k8s",
        namespace,
        secrets: isPassthrough ? "frr-k8s-only" : namespace === ownNamespace ? "speaker-and-frr-k8s" : "speaker",
      }
    }
    case "frr":
      return { kind: "frr", secrets: "speaker" }
    default:
      throw new UserError(`unsupported BGP implementation type: ${type}`)
  }
}

/** Runs the FRR actor on the main thread, because its work is not time-critical. */
export const createFrrEntry = (
  { host, ...rest }: FrrActorConfig,
  takenOver: Promise<unknown> = Promise.resolve(),
): ThreadEntry<BgpCommand> => ({
  kind: "inline",
  actor: frrActor as unknown as Actor<unknown, unknown, BgpCommand>,
  config: {
    ...rest,
    host: {
      desire: (configuration) => void takenOver.then(() => host.desire(configuration)),
      follow: (changed) => host.follow(changed),
    } satisfies FrrHost,
  },
})

/** The default debounce time of FRR reloads. It batches a burst of configuration changes, as a reload takes a second or more. */
const defaultDebounceMs = 100

function readDebounceMs(flags: SpeakerFlags): number {
  const text = flags.text("bgp-debounce-timeout")
  if (text !== "" && !/^0*[1-9]\d{0,8}$/.test(text))
    throw new UserError("invalid BGP debounce timeout value, must be a positive integer value")
  return text === "" ? defaultDebounceMs : Number(text)
}

/** Maps MetalLB's log levels to FRR's. */
const frrLevels: Readonly<Record<LogLevel, string>> = {
  all: "debugging",
  debug: "debugging",
  info: "informational",
  warn: "warnings",
  error: "error",
  none: "emergencies",
}

/** Creates the client for the FRR sidecar. MetalLB's environment variables override the default paths of FRR's files. */
export function connectFrrSidecar(flags: SpeakerFlags, logLevel: LogLevel, log: Log): FrrSidecarClient {
  const { FRR_CONFIG_FILE, FRR_RELOADER_PID_FILE, FRR_LOGGING_LEVEL, FRR_VTY_DIRECTORY } = process.env
  const configuration = FRR_CONFIG_FILE || "/etc/frr_reloader/frr.conf"
  const files = getFrrReloaderPaths(path.dirname(configuration))
  const sockets = FRR_VTY_DIRECTORY || "/var/run/frr"
  return createFrrSidecarClient({
    files: { ...files, configuration, pid: FRR_RELOADER_PID_FILE || files.pid },
    hostname: hostname(),
    logLevel: FRR_LOGGING_LEVEL ?? frrLevels[logLevel],
    debounceMs: readDebounceMs(flags),
    query: (command) => queryFrr(sockets, "bgpd", command),
    log,
    time: systemTime,
  })
}
