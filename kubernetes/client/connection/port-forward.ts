import { KubeConfig, PortForward } from "@kubernetes/client-node"
import type { RequestOptions } from "node:https"
import { Duplex, PassThrough } from "node:stream"
import { err, ok, type Result } from "../../../common/result.ts"
import { type ApiFailure, toTransportFailure, toUnreachableFailure } from "./failure.ts"
import { asString, getObjectAt } from "../../../common/json.ts"
import { type Credentials, createAgent } from "./http.ts"
import type { PodPort } from "./login.ts"
import { type Time, waitWithTimeout } from "./time.ts"

const openWithinMs = 10_000

/** Opens a TCP connection to a Pod's loopback address through the API server. Closing the stream closes the connection. */
export async function forwardPort(
  server: string,
  credentials: Credentials,
  time: Time,
  podPort: PodPort,
): Promise<Result<Duplex, ApiFailure>> {
  const { namespace, pod, port } = podPort
  const fail = (reason: string) => err(toUnreachableFailure(`port ${port} of Pod ${namespace}/${pod}: ${reason}`))

  const input = new PassThrough()
  const output = new PassThrough()
  const errors = new PassThrough()
  let firstError: string | undefined
  errors.on("data", (text: Buffer) => {
    firstError ??= String(text).trim().slice(0, 500)
    output.destroy(new Error(firstError))
  })
  // Without a listener, a stream error that occurs before the caller starts reading would crash the process.
  output.on("error", () => undefined)

  const config = toLibraryConfig(server, credentials)
  const opening = new PortForward(config).portForward(namespace, pod, [port], output, errors, input).then(
    (socket) => ok(typeof socket === "function" ? socket() : socket),
    // The client library rejects with a WebSocket error event. Its message contains the HTTP status, but no credentials.
    (thrown: unknown) => {
      if (getMessage(thrown).endsWith(" 401")) return refuse(401, "Unauthorized", "Unauthorized")
      if (!getMessage(thrown).endsWith(" 403")) return fail(describeFailure(server, thrown))
      const message = `you may not forward ports to Pods in namespace ${namespace} (missing permission: get and create pods/portforward)`
      return refuse(403, "Forbidden", message)
    },
  )

  const opened = await waitWithTimeout(time, openWithinMs, opening)
  if (opened === undefined) {
    void opening.then((late) => late.ok && late.value?.close())
    return fail(`the API server did not answer the port-forward request within ${openWithinMs / 1000} s`)
  }
  if (!opened.ok) return opened

  const socket = opened.value
  if (!socket) return fail("the port-forward request did not open a connection")
  if (firstError !== undefined) {
    socket.close()
    return fail(firstError)
  }

  socket.addEventListener("close", () => output.end(), { once: true })
  // @ts-expect-error The types admit only web streams in this pair. Node takes its own too.
  const stream = Duplex.from({ writable: input, readable: output })
  stream.once("close", () => socket.close())
  return ok(stream)
}

const refuse = (status: number, reason: string, message: string) =>
  err<ApiFailure>({ kind: "refused", status, reason, message })

/** Makes the library connect with the credentials, the trust and the proxy of every other request. */
function toLibraryConfig(server: string, credentials: Credentials): KubeConfig {
  const config = new KubeConfig()
  config.loadFromClusterAndUser({ name: "cluster", server, skipTLSVerify: false }, { name: "user" })
  config.applyToHTTPSOptions = async (options: RequestOptions) => {
    options.headers = credentials.headers
    options.agent = createAgent(new URL(server), credentials)
  }
  return config
}

function describeFailure(server: string, event: unknown): string {
  const status = /: (\d{3})$/.exec(getMessage(event))?.[1]
  if (status === "404") return "the Pod is gone, or is being replaced"
  if (status?.startsWith("5")) return `the Pod is starting or stopping, or its node does not answer (HTTP ${status})`
  const error = getObjectAt(event, "error")
  return "code" in error ? toTransportFailure(server, error).message : getMessage(event)
}

const getMessage = (thrown: unknown): string =>
  asString(getObjectAt(thrown)["message"]) || "the port-forward request was refused"
