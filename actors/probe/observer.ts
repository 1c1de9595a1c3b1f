import type {
  ResultTypeOfEachDiagnosticProbe,
  DiagnosticProbeResult,
  NodeDiagnosticProbeResults,
} from "../../diagnosis/observations.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import { formatThrownError } from "../../supervision/describe.ts"
import { compileInterfaceNamePattern, type InterfaceNamePattern } from "../layer2/selection.ts"
import {
  buildFailedDiagnosticProbeResults,
  toProbeFailure,
  markInterfacesThatCanAnnounce,
  type DiagnosticProbeContext,
} from "./context.ts"
import type { RunNetworkProbesRequest, ActiveNetworkProbeName } from "./messages.ts"
import { probeAddressResolution } from "./probes/answerers.ts"
import { probeServiceEndpointsByTcp } from "./probes/endpoints.ts"
import { probeInterfacesAndNeighbors } from "./probes/interfaces.ts"
import { probeServicePortsViaBgpPeers } from "./probes/routers.ts"
import { probeBgpSessions } from "./probes/sessions.ts"
import { probeServicePortsFromSameSubnet, probeServicePortsOnAdvertisingNode } from "./probes/ingress.ts"
import { probeReversePathFilter } from "./probes/return-path.ts"
import { ArpNdpProbeRateLimiter } from "./request-budget.ts"

/** The configuration of the thread that runs the probes of `troupe diagnose`. It must be structured-cloneable. */
export interface DiagnosticProbeRunnerConfig {
  /** The regular expression of interfaces that the layer 2 thread ignores. */
  readonly excludeInterfaces?: string
}

interface DiagnosticProbeThreadState {
  readonly exclude: InterfaceNamePattern | undefined
  readonly budget: ArpNdpProbeRateLimiter
}

const probesByName: {
  readonly [Name in ActiveNetworkProbeName]: (
    context: DiagnosticProbeContext,
  ) =>
    | DiagnosticProbeResult<ResultTypeOfEachDiagnosticProbe[Name]>
    | Promise<DiagnosticProbeResult<ResultTypeOfEachDiagnosticProbe[Name]>>
} = {
  interfaces: probeInterfacesAndNeighbors,
  answerers: probeAddressResolution,
  ingress: probeServicePortsFromSameSubnet,
  nextHop: probeServicePortsOnAdvertisingNode,
  routers: probeServicePortsViaBgpPeers,
  sessions: probeBgpSessions,
  returnPath: probeReversePathFilter,
  endpoints: probeServiceEndpointsByTcp,
}

/** Runs probes in a thread of its own, so that a slow or crashing probe cannot affect announcements or BGP sessions. */
export const diagnosticProbeRunnerActor: Actor<
  DiagnosticProbeRunnerConfig,
  DiagnosticProbeThreadState,
  RunNetworkProbesRequest
> = {
  kind: "observer",
  start({ excludeInterfaces }, { environment }) {
    const exclude = compileInterfaceNamePattern("excludeInterfaces", excludeInterfaces)
    return { exclude: exclude.ok ? exclude.value : undefined, budget: new ArpNdpProbeRateLimiter(environment.timers) }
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
  { exclude, budget }: DiagnosticProbeThreadState,
  message: RunNetworkProbesRequest,
  { environment }: ActorContext<RunNetworkProbesRequest>,
): Promise<NodeDiagnosticProbeResults["answers"]> {
  const { host } = environment
  const interfaces = environment.packets.interfaces()
  if (host === undefined)
    return buildFailedDiagnosticProbeResults(
      message.probeNames,
      "the speaker cannot read this node's routes and network settings",
    )
  if (!interfaces.ok) return buildFailedDiagnosticProbeResults(message.probeNames, interfaces.error.message)
  const links = markInterfacesThatCanAnnounce(interfaces.value, exclude)
  const context: DiagnosticProbeContext = { environment, host, budget, subject: message.subject, links }
  const running = message.probeNames.map(async (name) => [name, await runProbe(name, context)] as const)
  return Object.fromEntries(await Promise.all(running))
}

async function runProbe(
  name: ActiveNetworkProbeName,
  context: DiagnosticProbeContext,
): Promise<DiagnosticProbeResult<unknown>> {
  try {
    return await probesByName[name](context)
  } catch (error) {
    return toProbeFailure("failed", formatThrownError(error))
  }
}
