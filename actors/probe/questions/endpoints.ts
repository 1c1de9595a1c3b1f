import type { Attempt, EndpointSeen, EndpointsSeen, Looked } from "../../../diagnosis/observations.ts"
import type { NetworkError, Environment } from "../../../supervision/environment.ts"
import { hindered, type Looking, seen, tenths } from "../looking.ts"
import type { AskedEndpoint } from "../messages.ts"

/** Each of two attempts may take this long: the kernel repeats a lost SYN only after a second. */
const patienceMs = 500

/** Connects to each endpoint, and closes the connection at once. */
export async function lookAtEndpoints({ environment, subject }: Looking): Promise<Looked<EndpointsSeen>> {
  const { endpoints, endpointsLeftOut: leftOut } = subject
  if (!subject.ports.some(({ protocol }) => protocol === "TCP"))
    return hindered("not-applicable", "the Service has no TCP port")
  const asked = endpoints.map(async (endpoint): Promise<EndpointSeen> => {
    const first = await connect(environment, endpoint)
    if (first.outcome !== "silent") return { ...endpoint, ...first }
    const second = await connect(environment, endpoint)
    return {
      ...endpoint,
      ...second,
      ...(second.outcome === "silent" && { afterMs: tenths(first.afterMs + second.afterMs) }),
    }
  })
  return seen({ endpoints: await Promise.all(asked), leftOut })
}

function connect({ network, clock, timers }: Environment, { address, port }: AskedEndpoint): Promise<Attempt> {
  const fromMs = clock.monotonicMs()
  return new Promise((resolve) => {
    const end = (outcome: Pick<Attempt, "outcome" | "unreachable">) => {
      cancel()
      resolve({ ...outcome, afterMs: tenths(clock.monotonicMs() - fromMs) })
      connection.destroy()
    }
    // The loop of this thread keeps time better than Node's timers in it.
    const cancel = timers.after(patienceMs, () => end({ outcome: "silent" }))
    const connection = network.connectTcp(
      { address, port, timeoutMs: 10 * patienceMs },
      { opened: () => end({ outcome: "accepted" }), data: () => undefined, closed: (error) => end(failed(error)) },
    )
  })
}

function failed(error: NetworkError | undefined): Pick<Attempt, "outcome" | "unreachable"> {
  if (error === undefined) return { outcome: "accepted" }
  if (error.code === "ECONNREFUSED" || error.code === "ECONNRESET") return { outcome: "refused" }
  if (error.code === "ETIMEDOUT") return { outcome: "silent" }
  return { outcome: "unreachable", unreachable: { by: "", why: error.message } }
}
