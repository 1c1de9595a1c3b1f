import { once } from "node:events"
import http from "node:http"
import type { AddressInfo } from "node:net"
import test from "ava"
import { podGateway } from "../../../support/cli/pod-gateway.ts"
import { connectTo, temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"

test("forwarding to a closed port gives an error response and no crash", async (t) => {
  const gateway = await podGateway("http://127.0.0.1:1")
  t.teardown(gateway.close)
  gateway.forwards.set("speaker", `${temporaryDirectory()}/missing.sock`)
  const cluster = await connectTo(gateway)
  t.teardown(() => cluster.close())
  const forwarded = await cluster.forward({ namespace: "metallb-system", pod: "speaker", port: 17472 })
  const { message } = forwarded.ok
    ? await new Promise<Error>((resolve) => forwarded.value.once("error", resolve))
    : forwarded.error
  t.regex(message, /ENOENT/)
})

for (const [status, text] of [
  [404, /the Pod is gone, or is being replaced$/],
  [500, /the Pod is starting or stopping/],
] as const)
  test(`status ${status} for a forward is explained`, async (t) => {
    const server = http.createServer((_, response) => response.writeHead(status).end()).listen(0, "127.0.0.1")
    t.teardown(() => server.close().closeAllConnections())
    await once(server, "listening")
    const cluster = await connectTo({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` })
    t.teardown(() => cluster.close())
    const forwarded = await cluster.forward({ namespace: "metallb-system", pod: "speaker", port: 17472 })
    t.regex(forwarded.ok ? "" : forwarded.error.message, text)
  })
