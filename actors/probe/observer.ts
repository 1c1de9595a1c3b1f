import type { ObservationByProbe, ProbeResult, Observations } from "../../diagnosis/observations.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import { describeThrown } from "../../supervision/describe.ts"
import { compileInterfacePattern, type NamePattern } from "../layer2/selection.ts"
import { failAllProbes, toProbeFailure, listProbeLinks, type ProbeContext } from "./context.ts"
import { Greeters } from "./greeters.ts"
import type { ObserverRequest, ObserverProbeName } from "./messages.ts"
import { probeAddressResolution } from "./probes/answerers.ts"
import { probeEndpoints } from "./probes/endpoints.ts"
import { probeInterfaces } from "./probes/interfaces.ts"
import { probeRouters } from "./probes/routers.ts"
import { probeSessions } from "./probes/sessions.ts"
import { probeIngress, probeNextHop } from "./probes/ingress.ts"
import { probeReturnPath } from "./probes/return-path.ts"
import { ProbeRateLimiter } from "./request-budget.ts"
import { HandshakeWatches } from "./watches.ts"

/** The configuration of the thread that runs the probes of `troupe diagnose`. It must be structured-cloneable. */
export interface ObserverConfig {
  /** The regular expression of interfaces that the layer 2 thread ignores. */
  readonly excludeInterfaces?: string
}

interface ObserverState {
  readonly exclude: NamePattern | undefined
  readonly budget: ProbeRateLimiter
  readonly watches: HandshakeWatches
  readonly greeters: Greeters
}

const probesByName: {
  readonly [Name in ObserverProbeName]: (
    context: ProbeContext,
    state: ObserverState,
  ) => ProbeResult<ObservationByProbe[Name]> | Promise<ProbeResult<ObservationByProbe[Name]>>
} = {
  interfaces: probeInterfaces,
  answerers: probeAddressResolution,
  ingress: probeIngress,
  nextHop: probeNextHop,
  routers: probeRouters,
  sessions: probeSessions,
  returnPath: probeReturnPath,
  endpoints: (context, { greeters }) => probeEndpoints(context, greeters),
  watch: (context, { watches }) => watches.start(context),
  handshakes: (context, { watches }) => watches.end(context),
}

/** Runs probes in a thread of its own, so that a slow or crashing probe cannot affect announcements or BGP sessions. */
export const observerActor: Actor<ObserverConfig, ObserverState, ObserverRequest> = {
  kind: "observer",
  start({ excludeInterfaces }, { environment }) {
    const exclude = compileInterfacePattern("excludeInterfaces", excludeInterfaces)
    return {
      exclude: exclude.ok ? exclude.value : undefined,
      budget: new ProbeRateLimiter(environment.timers),
      watches: new HandshakeWatches(),
      greeters: new Greeters(environment.timers),
    }
  },
  receive(state, message, context) {
    // Do not await the probes, so that several probe requests can run concurrently.
    void runProbes(state, message, context).then((answers) =>
      context.send(message.replyTo, { kind: "observations", answers }),
    )
    return state
  },
}

async function runProbes(
  state: ObserverState,
  message: ObserverRequest,
  { environment }: ActorContext<ObserverRequest>,
): Promise<Observations["answers"]> {
  const { exclude, budget } = state
  const { host } = environment
  const interfaces = environment.packets.interfaces()
  if (host === undefined)
    return failAllProbes(message.probeNames, "the speaker cannot read this node's routes and network settings")
  if (!interfaces.ok) return failAllProbes(message.probeNames, interfaces.error.message)
  const links = listProbeLinks(interfaces.value, exclude)
  const context: ProbeContext = { environment, host, budget, subject: message.subject, links }
  const running = message.probeNames.map(async (name) => [name, await runProbe(name, context, state)] as const)
  return Object.fromEntries(await Promise.all(running))
}

async function runProbe(
  name: ObserverProbeName,
  context: ProbeContext,
  state: ObserverState,
): Promise<ProbeResult<unknown>> {
  try {
    return await probesByName[name](context, state)
  } catch (error) {
    return toProbeFailure("failed", describeThrown(error))
  }
}
