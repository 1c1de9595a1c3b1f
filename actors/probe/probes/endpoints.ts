import type { NetworkError } from "../../../common/host-network.ts"
import { isGreeting } from "../../../protocols/greeting.ts"
import type {
  ConnectionAttempt,
  ObservedEndpoint,
  EndpointsObservation,
  ProbeResult,
} from "../../../diagnosis/observations.ts"
import type { Environment } from "../../../supervision/environment.ts"
import { toProbeFailure, type ProbeContext, toProbeSuccess, roundMs } from "../context.ts"
import type { Greeters } from "../greeters.ts"
import type { EndpointTarget } from "../messages.ts"

/** The timeout for each of the two connection attempts. A new attempt is quicker than waiting 1 s for a SYN retransmission. */
const attemptTimeoutMs = 500

/** MySQL looks up the client's name before it greets. */
const greetingTimeoutMs = 2_000

/** Connects to each endpoint, and closes the connection without sending data. */
export async function probeEndpoints(
  { environment, subject }: Pick<ProbeContext, "environment" | "subject">,
  greeters: Greeters,
): Promise<ProbeResult<EndpointsObservation>> {
  const { endpoints, omittedEndpoints } = subject
  if (!subject.ports.some(({ protocol }) => protocol === "TCP"))
    return toProbeFailure("not-applicable", "the Service has no TCP port")
  const running = endpoints.map(async (endpoint): Promise<ObservedEndpoint> => {
    const first = greeters.get(endpoint) ?? (await connect(environment, endpoint, greeters))
    if (first.outcome !== "silent") return { ...endpoint, ...first }
    const second = await connect(environment, endpoint, greeters)
    const afterMs = second.outcome === "silent" ? roundMs(first.afterMs + second.afterMs) : second.afterMs
    return { ...endpoint, ...second, afterMs }
  })
  return toProbeSuccess({ endpoints: await Promise.all(running), omitted: omittedEndpoints })
}

function connect(
  { network, clock, timers }: Environment,
  endpoint: EndpointTarget,
  greeters: Greeters,
): Promise<ConnectionAttempt> {
  const { address, port } = endpoint
  const fromMs = clock.monotonicMs()
  return new Promise((resolve) => {
    let accepted: ConnectionAttempt | undefined
    const end = (outcome: Pick<ConnectionAttempt, "outcome" | "unreachable">) => {
      cancel()
      resolve({ ...outcome, afterMs: roundMs(clock.monotonicMs() - fromMs) })
      connection.destroy()
    }

    // Time out with `timers.after`. The socket's own timeout uses a Node.js timer, which is less accurate in this thread.
    let cancel = timers.after(attemptTimeoutMs, () => end({ outcome: "silent" }))
    const connection = network.connectTcp(
      { address, port, timeoutMs: 10 * attemptTimeoutMs },
      {
        // The result does not wait for a greeting, which matters only to the next probe.
        opened() {
          accepted = { outcome: "accepted", afterMs: roundMs(clock.monotonicMs() - fromMs) }
          resolve(accepted)
          cancel()
          cancel = timers.after(greetingTimeoutMs, () => connection.destroy())
          connection.end()
        },
        data(bytes) {
          if (accepted !== undefined && isGreeting(bytes)) greeters.add(endpoint, accepted)
          cancel()
          connection.destroy()
        },
        closed: (error) => end(classifyConnectError(error)),
      },
    )
  })
}

function classifyConnectError(error: NetworkError | undefined): Pick<ConnectionAttempt, "outcome" | "unreachable"> {
  // Only an established connection can be reset.
  if (error === undefined || error.code === "ECONNRESET") return { outcome: "accepted" }
  if (error.code === "ECONNREFUSED") return { outcome: "refused" }
  if (error.code === "ETIMEDOUT") return { outcome: "silent" }
  return { outcome: "unreachable", unreachable: { by: "", reason: error.message } }
}
