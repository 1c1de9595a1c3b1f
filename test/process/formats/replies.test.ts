// The command reads the replies of version 1 whole, and those of a later version as far as it can.
import test, { type ExecutionContext } from "ava"
import * as client from "../../../command/admin/connect/debug-client.ts"
import { checkSpeakers } from "../../../command/admin/health/speakers.ts"
import { serve } from "../../support/cli/false-daemon.ts"
import { readSample } from "../../support/formats/samples.ts"

const readReplies = () => JSON.parse(readSample("replies.json"))
const answer = (t: ExecutionContext, reply: unknown) => serve(t, (response) => response.end(JSON.stringify(reply)))

const readers: Record<string, (at: client.DebugEndpoint) => Promise<unknown>> = {
  status: (at) => client.fetchSpeakerStatus(at, { services: "all" }),
  actors: client.fetchActorTree,
  history: async (at) => (await client.fetchHistory(at, { subjects: [] })).history,
  drain: (at) => client.requestDrain(at, "status", false),
  routes: (at) => client.fetchBgpRoutes(at, "router"),
  deadNodes: (at) => client.fetchDeadNodes(at, "node-3"),
  capture: (at) => client.fetchCapture(at, "a", "192.0.2.200"),
  probe: (at) => client.requestProbe(at, "default/web", []),
}

for (const [name, reply] of Object.entries(readReplies()))
  test(`the reply ${name} of version 1 is read whole`, async (t) => {
    t.deepEqual(await readers[name]?.(await answer(t, reply)), reply)
  })

test("a status loses only the parts with unknown words, and then counts as not fully checked", async (t) => {
  const [{ status }, { status: newer }] = [readReplies(), readReplies()]
  newer.lastResort = "of-a-later-version"
  newer.sessions[0].failure = { kind: "of-a-later-version" }
  newer.services[0].verdict.reasons.push({ rule: "of-a-later-version" })

  const read = await client.fetchSpeakerStatus(await answer(t, newer), { services: "all" })
  t.deepEqual(read, { ...status, skipped: ["failure.kind", "lastResort", "an item"] })
  const findings = checkSpeakers({ statuses: read ? [read] : [], silent: new Map() })
  t.like(findings.at(-1), { result: "unknown", nodes: ["node-1"], fix: [{ text: "Upgrade the troupe command" }] })
})

test("an unknown restriction is kept, and a probe with an unknown outcome is left out whole", async (t) => {
  const { probe } = readReplies()
  probe.answers.interfaces.observation.interfaces[0].restriction = "of-a-later-version"
  const { endpoints, ...known } = probe.answers
  endpoints.observation.endpoints[0].outcome = "of-a-later-version"
  t.deepEqual((await client.requestProbe(await answer(t, probe), "default/web", [])).answers, known)
})
