import { type DiagnosticProbeRunnerConfig, diagnosticProbeRunnerActor } from "../../actors/probe/observer.ts"
import { hostNetworkConfigReader } from "../../io/host.ts"
import { type PacketSocketThreadConfig, runActorWithRawSocketSupport } from "./packet-thread.ts"

/** The start-up settings of the thread that sends the probes of `troupe diagnose`. */
export type DiagnosticProbeThreadConfig = DiagnosticProbeRunnerConfig & PacketSocketThreadConfig

runActorWithRawSocketSupport(diagnosticProbeRunnerActor, () => ({ host: hostNetworkConfigReader }))
