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
