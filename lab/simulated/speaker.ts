import fs from "node:fs"
import { bfdActor } from "../../actors/bfd/bfd.ts"
import { layer2Actor } from "../../actors/layer2/layer2.ts"
import { bgpActor } from "../../actors/session/bgp.ts"
import type { SpeakerConfig } from "../../actors/speaker.ts"
import { gossipActor } from "../../cluster/gossip.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { speakerFlags } from "../../daemon/flags/daemon.ts"
import { parseFlags } from "../../daemon/flags/parse.ts"
import { parseTlsSettings } from "../../daemon/flags/tls.ts"
import { HttpPorts } from "../../daemon/http/ports.ts"
import { createJsonLogger } from "../../daemon/logging.ts"
import type { Machine } from "../../daemon/machine.ts"
import type { ShutdownCause } from "../../daemon/signals.ts"
import { runSpeaker } from "../../daemon/speaker.ts"
import type { Actor, ThreadEntry } from "../../supervision/actor.ts"
import type { Environment } from "../../supervision/environment.ts"
import { startActorSystem } from "../../supervision/system.ts"
import type { Host } from "../layout.ts"
import type { ChildProcessHandle } from "../processes.ts"
import type { SimulatedNetwork } from "./network.ts"

/**
 * Runs `troupe speaker` with these flags inside this process, on a host of the simulated network.
 * @throws {Error} if a flag is invalid.
 */
export function startSimulatedSpeaker(
  network: SimulatedNetwork,
  host: Host,
  args: readonly string[],
  logFile: string,
): ChildProcessHandle {
  const flags = parseFlags(speakerFlags, [...args, "--port=0", "--capture=false", "--address-sources=false"], {})
  if (!flags.ok) throw new Error(flags.error)
  const tls = parseTlsSettings("", "", "")
  if (!tls.ok) throw new Error(tls.error)

  const descriptor = fs.openSync(logFile, "a")
  const log = createJsonLogger("info", descriptor)
  const ports = new HttpPorts(log)
  const killed = Promise.withResolvers<ShutdownCause>()
  const ended = runSpeaker(
    {
      flags: flags.value,
      log,
      logLevel: "info",
      tls: tls.value,
      namespace: flags.value.text("namespace"),
      ports,
      setHealthHandlers: () => undefined,
      shutdownRequested: killed.promise,
    },
    createMachine(network.boot(host)),
  )
    .then((code) => `exit code ${code}`, String)
    .then(async (outcome) => {
      network.killProcess(host)
      await ports.close()
      fs.closeSync(descriptor)
      return outcome
    })

  return {
    ended,
    kill(signal) {
      network.killProcess(host)
      killed.resolve({ reason: signal, hasFailed: true })
    },
  }
}

const createMachine = (environment: Environment): Machine => ({
  // The actors die with their simulated host, and cannot reply to a request to stop.
  startSystem: (options) => ({ ...startActorSystem({ ...options, environment }), stop: async () => undefined }),
  placeThreads: inlineThreads,
  checkBindAddress: async () => undefined,
  hasDataPlane: false,
})

/**
 * Configures a simulated speaker to run its layer 2, BGP, BFD and gossip code in the current thread.
 * Diagnostic probes are left out, because the simulator does not forward packets.
 */
const inlineThreads = ({ layer2, bgp, bfd, gossip }: SpeakerConfig["threads"]): SpeakerConfig["threads"] =>
  omitUndefined({
    layer2: toInlineEntry(layer2, layer2Actor),
    bgp: toInlineEntry(bgp, bgpActor),
    bfd: bfd && toInlineEntry(bfd, bfdActor),
    gossip: gossip && toInlineEntry(gossip, gossipActor),
  })

const toInlineEntry = <Message>({ config }: ThreadEntry<Message>, actor: object): ThreadEntry<Message> => ({
  kind: "inline",
  actor: actor as Actor<unknown, unknown, Message>,
  config,
})
