import test from "ava"
import { err, ok } from "../../../common/result.ts"
import { isTableWanted } from "../../../daemon/draining.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"

const ask = (response: unknown) => isTableWanted({ request: async () => response } as Pick<ApiClient, "request">, "ns")
const list = (args: readonly string[], metadata = {}) =>
  ok({ items: [{ metadata, spec: { template: { spec: { containers: [{ args }] } } } }] })

test("a stopping speaker keeps its table for an upgrade, and while the API server is away", async (t) => {
  t.true(await ask(list(["speaker", "--connection-draining"])))
  t.true(await ask(list(["--connection-draining=auto"])))
  t.true(await ask(err({ kind: "unreachable" })))
  t.true(await ask(err({ kind: "refused", status: 503 })))
})

test("a stopping speaker deletes its table if the feature is turned off or Troupe is uninstalled", async (t) => {
  t.false(await ask(list(["speaker", "--connection-draining=false"])))
  t.false(await ask(list(["--connection-draining"], { deletionTimestamp: "2026-01-01T00:00:00Z" })))
  t.false(await ask(list(["--connection-draining=auto", "--connection-draining=false"])))
  t.false(await ask(list(["--port=9120"])), "MetalLB is back")
  t.false(await ask(ok({ items: [] })))
  for (const status of [401, 403]) t.false(await ask(err({ kind: "refused", status })))
})
