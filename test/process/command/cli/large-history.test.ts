import { once } from "node:events"
import http from "node:http"
import path from "node:path"
import test from "ava"
import { parse } from "yaml"
import { temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"
import { troupe } from "../../../support/lab/support.ts"

test("a history that is printed in parts is one table, or one document", async (t) => {
  const startMs = Date.now() - 60_000
  const entries = Array.from({ length: 1_200 }, (_, i) => ({
    atMs: startMs + i,
    type: "announcement-started",
    protocol: "bgp",
    service: `default/web-${i}`,
    ips: [`10.0.${i >> 8}.${i & 255}`],
  }))
  const socket = path.join(temporaryDirectory(), "speaker.sock")
  const history = { component: "speaker", name: "node-1", next: "", subnets: [], entries }
  const server = http.createServer((_, response) => response.end(JSON.stringify({ ...history, nowMs: Date.now() })))
  t.teardown(() => server.close().closeAllConnections())
  await once(server.listen(socket), "listening")

  const run = async (...flags: string[]) => (await troupe(["history", "--socket", socket, ...flags]).ended).out
  const [table, json, yaml] = await Promise.all([run(), run("-o=json"), run("-o=yaml")])
  const expected = entries.map((entry) => ({ ...entry, component: "speaker", by: "node-1" }))
  t.is(json, `${JSON.stringify(expected, null, 2)}\n`)
  t.deepEqual(parse(yaml), expected)
  t.deepEqual(
    table.match(/default\/web-\d+/g),
    entries.map(({ service }) => service),
  )
})
