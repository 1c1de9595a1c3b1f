import type { X509Certificate } from "node:crypto"
import test from "ava"
import type { SpeakerStatus } from "../../../../actors/announcer/messages.ts"
import { checkApiAddress as checkRunning, describeApiAddress } from "../../../../command/admin/health/api-address.ts"
import { type ApiCheckInput, checkApiAddress } from "../../../../command/cli/check/api-address.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { buildApiModel } from "../../../../command/ui/model/api-address.ts"

const address = ip("192.0.2.100")
const certificate = (fingerprint256: string, ...names: string[]) =>
  ({ fingerprint256, checkIP: (one: string) => names.find((name) => name === one) }) as X509Certificate
const good = certificate("good", address)
const node = (name: string, own: string, taint = "node-role.kubernetes.io/control-plane") => ({
  apiVersion: "v1",
  kind: "Node",
  metadata: { name },
  spec: { taints: [{ key: taint, effect: "NoSchedule" }] },
  status: { addresses: [{ type: "InternalIP", address: own }] },
})
const first = node("a", "192.0.2.11")

/** Leaves out the two findings about the kubelets, which always come. */
function check(more: Partial<ApiCheckInput>) {
  const servers = [{ ip: ip("192.0.2.11"), reply: good }]
  const all = [
    ...checkApiAddress({ ip: address, namespace: "lb", objects: [first], servers, reply: "silent", ...more }),
  ]
  return all
    .slice(0, -2)
    .map(({ impact, subject, text }) => `${impact} ${subject}: ${text}`)
    .join("\n")
}

test("check passes a free address that the certificates name", (t) => t.is(check({}), ""))

test("check finds a certificate without the address, and says which it could not read", (t) => {
  const withReply = (reply: ApiCheckInput["reply"]) => check({ servers: [{ ip: ip("192.0.2.11"), reply }] })
  t.regex(withReply(certificate("bad")), /^first API server a: Its certificate does not name 192.0.2.100/)
  t.regex(withReply("silent"), /^unknown API server a: .*\nunknown .*another host has it was not checked/)
})

test("check finds a server that would have no speaker", (t) => {
  t.regex(check({ objects: [] }), /^first API server 192.0.2.11: It runs on no Node/)
  t.regex(check({ objects: [node("a", "192.0.2.11", "dedicated")] }), /^first .*taint dedicated/)
  t.is(check({ objects: [node("a", "192.0.2.11", "CriticalAddonsOnly")] }), "")
})

test("check finds who else has the address", (t) => {
  const status = { loadBalancer: { ingress: [{ ip: address }] } }
  const service = { apiVersion: "v1", kind: "Service", metadata: { name: "web", namespace: "shop" }, status }
  t.regex(check({ objects: [first, service] }), /^first Address 192.0.2.100: Service shop\/web has it/)
  t.regex(check({ objects: [first, node("b", address)] }), /^first .*Node b has it/)
  for (const reply of ["other", certificate("of another cluster", address)] as const)
    t.regex(check({ reply }), /^first .*Another host answers/)
  t.regex(check({ reply: good }), /^different .*already leads to an API server/)
})

const status = (name: string, more = {}) =>
  ({
    node: name,
    apiAddress: {
      ip: address,
      ports: [6443],
      announced: false,
      offer: "ready",
      server: "ready",
      certified: true,
      ...more,
    },
  }) as unknown as SpeakerStatus
const worker = status("w", { offer: "none", server: "absent", certified: undefined })

test("status names the announcing node, and finds nothing on a worker", (t) => {
  const all = [status("a", { announced: true }), status("b"), worker]
  t.deepEqual(describeApiAddress(all), ["API server's address 192.0.2.100: announced by a, ready on b"])
  t.deepEqual(checkRunning(all, true), [])
})

test("status names each fault once, and misses an announcer only if all speakers have answered", (t) => {
  const all = [
    status("a", { certified: false, interface: "eth0" }),
    status("b", { certified: false, server: "unready" }),
  ]
  const list = (isComplete: boolean) =>
    checkRunning(all, isComplete).map(({ result, message }) => `${result} ${message}`)
  t.deepEqual(list(false), [
    "failed a and b: the API server's certificate does not name 192.0.2.100, so clients refuse it there",
    "warning a: the interface eth0 has the API server's address 192.0.2.100, so the node answers even if its server fails",
    "warning b: the API server is not ready",
  ])
  t.is(list(true)[0], "failed no node announces the API server's address 192.0.2.100")
})

test("the dashboard draws the address on its nodes, and says if it has none", (t) => {
  const build = (...all: readonly SpeakerStatus[]) => buildApiModel([worker, ...all], undefined)
  t.like(build(status("a", { announced: true }), status("b")), {
    addresses: [address],
    ports: ["6443/TCP"],
    layer2: ["a"],
    problem: undefined,
  })
  t.is(build(status("a"))?.problem, "not announced by any node")
  const routed = ["b", "a"].map((name) => status(name, { announced: true, advertisement: "api" }))
  t.deepEqual(buildApiModel(routed, undefined)?.bgp, ["a", "b"])
  t.is(buildApiModel([{ node: "a" } as SpeakerStatus], undefined), undefined)
})
