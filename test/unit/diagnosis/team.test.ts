import test from "ava"
import { getObjectAt } from "../../../common/json.ts"
import type { ClientConnection } from "../../../diagnosis/input.ts"
import { diagnoseAsTeam, type TeamInput } from "../../../diagnosis/team.ts"
import { parseService } from "../../../kubernetes/client/watch/parse/service.ts"
import { service } from "../../support/cli/small-cluster.ts"

const web = parseService(getObjectAt(service("web", { ip: "10.0.0.1" })))
const connect = (...outcomes: ClientConnection["outcome"][]): readonly ClientConnection[] =>
  outcomes.map((outcome) => ({ address: "10.0.0.1", protocol: "TCP", port: 80, outcome }))
const healthy: TeamInput = {
  service: web,
  endpoints: [{ addresses: ["10.1.0.1"], ready: true }],
  backedPorts: [{ protocol: "TCP", port: 80, isIpv6: false, targetPorts: [80] }],
  events: [],
  connections: connect("accepted", "accepted"),
}
const withCondition = (type: string, status: "True" | "False", reason: string): Partial<TeamInput> => ({
  service: { ...web, conditions: { [`troupe.dev/${type}`]: { status, reason, message: "a text" } } },
})
const pending = { service: { ...web, ingress: [] }, connections: "there is no address" }
const refusal = { atMs: 0, service: web.key, uid: "", type: "Warning", reason: "AllocationFailed", message: "full" }

test("a team's view names each fault that it shows", (t) => {
  for (const [change, cause] of [
    [withCondition("AddressAssigned", "False", "InvalidRequest"), "request-invalid"],
    [withCondition("AddressAssigned", "False", "NoAddressAvailable"), "address-refused"],
    [withCondition("Reachable", "False", "NoSession"), "bgp-session-down"],
    [withCondition("SplitBrain", "True", "BothAnnounce"), "two-nodes-announce"],
    [{ ...pending, events: [refusal] }, "address-refused"],
    [{ endpoints: [{ addresses: ["10.1.0.1"], ready: false }], connections: connect("refused") }, "no-endpoint-ready"],
    [{ backedPorts: [] }, "port-has-no-endpoints"],
    [{ connections: connect("accepted", "refused") }, "client-cannot-connect"],
  ] as const)
    t.like(diagnoseAsTeam({ ...healthy, ...change }), { state: "broken", cause })
})

test("an answer, silence, an old Event and unread endpoints leave the result unknown", (t) => {
  const { endpoints: _, ...unread } = healthy
  for (const [input, line] of [
    [healthy, /it answers from this machine$/],
    [{ ...healthy, ...withCondition("Reachable", "True", "Healed"), events: [refusal] }, /it answers/],
    [{ ...healthy, connections: connect("silent", "unreachable") }, /2 of 2 attempts .* no answer from TCP port 80/],
    [{ ...healthy, ...pending }, /no condition or Event says why$/],
    [{ ...unread, backedPorts: [] }, /it answers/],
  ] as const) {
    const found = diagnoseAsTeam(input)
    t.is(found.state, "unknown")
    t.regex(found.line, line)
  }
})
