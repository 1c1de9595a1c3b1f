import type { NetworkError } from "../../../common/host-network.ts"
import type {
  ConnectionAttempt,
  ObservedEndpoint,
  EndpointsObservation,
  ProbeResult,
} from "../../../diagnosis/observations.ts"
import type { Environment } from "../../../supervision/environment.ts"
import { toProbeFailure, type ProbeContext, toProbeSuccess, roundMs } from "../context.ts"
import type { EndpointTarget } from "../messages.ts"

/** The timeout for each of the two connection attempts. A new attempt is quicker than waiting 1 s for a SYN retransmission. */
const attemptTimeoutMs = 500

/** Connects to each endpoint, and closes the connection at once. */
export async function probeEndpoints({
  environment,
  subject,
}: ProbeContext): Promise<ProbeResult<EndpointsObservation>> {
  const { endpoints, omittedEndpoints } = subject
  if (!subject.ports.some(({ protocol }) => protocol === "TCP"))
    return toProbeFailure("not-applicable", "the Service has no TCP port")
  const running = endpoints.map(async (endpoint): Promise<ObservedEndpoint> => {
    const first = await connect(environment, endpoint)
    if (first.outcome !== "silent") return { ...endpoint, ...first }
    const second = await connect(environment, endpoint)
    const afterMs = second.outcome === "silent" ? roundMs(first.afterMs + second.afterMs) : second.afterMs
    return { ...endpoint, ...second, afterMs }
  })
  return toProbeSuccess({ endpoints: await Promise.all(running), omitted: omittedEndpoints })
}

function connect(
  { network, clock, timers }: Environment,
  { address, port }: EndpointTarget,
): Promise<ConnectionAttempt> {
  const fromMs = clock.monotonicMs()
  return new Promise((resolve) => {
    const end = (outcome: Pick<ConnectionAttempt, "outcome" | "unreachable">) => {
      cancel()
      resolve({ ...outcome, afterMs: roundMs(clock.monotonicMs() - fromMs) })
      connection.destroy()
    }
    // Time out with `timers.after`. The socket's own timeout uses a Node.js timer, which is less accurate in this thread.
    const cancel = timers.after(attemptTimeoutMs, () => end({ outcome: "silent" }))
    const connection = network.connectTcp(
      { address, port, timeoutMs: 10 * attemptTimeoutMs },
      {
        opened: () => end({ outcome: "accepted" }),
        data: () => undefined,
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
