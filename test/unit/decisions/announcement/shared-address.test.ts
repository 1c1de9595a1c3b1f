import test from "ava"
import type { ParsedService } from "../../../../config/objects.ts"
import { describeLayer2Reason } from "../../../../decisions/announcement/layer2-reasons.ts"
import { decideLayer2 } from "../../../../decisions/announcement/layer2.ts"
import { decideService } from "../../../../decisions/announcement/service.ts"
import { buildSharedAddress, type ServiceWithEndpoints } from "../../../../decisions/announcement/shared-address.ts"
import { endpoints, ip, l2, pool, service, snapshot, view } from "../../../support/announcer/objects.ts"
import { holding } from "../../../support/service.ts"

/** By the hash: charlie, bravo, alpha. */
const address = ip("192.0.2.10")

const local = (key: string, podsOn: readonly string[], over: Partial<ParsedService> = {}): ServiceWithEndpoints => ({
  service: service({ key, externalTrafficPolicy: "Local", ...over }),
  endpoints: endpoints(...podsOn),
})

/** Decides for the first Service. */
function decide(nodeName: string, first: ServiceWithEndpoints, ...others: readonly ServiceWithEndpoints[]) {
  const cluster = view({ nodeName })
  const shared = buildSharedAddress([first, ...others], cluster)
  const { decision, reasons } = decideLayer2(first.service, [address], [l2()], first.endpoints, cluster, { shared })
  return { decision, text: reasons.map(describeLayer2Reason).join("\n") }
}

const selecting = l2({ serviceSelectors: [{ matchLabels: { app: "web" } }] })
const labels = { app: "web" }
for (const [what, other] of [
  ["has no Pods", local("b", [], { labels })],
  ["is not a LoadBalancer", local("b", ["charlie"], { labels, type: "NodePort" })],
  ["belongs to another load balancer", local("b", ["charlie"], { labels, loadBalancerClass: "other" })],
  ["has no address", local("b", ["charlie"], { labels, ...holding() })],
  ["has an invalid address", local("b", ["charlie"], { labels, ...holding(address, "none") })],
  ["has an address outside the pools", local("b", ["charlie"], { labels, ...holding(address, "2001:db8:1::1") })],
  ["no L2Advertisement selects", local("b", ["charlie"])],
  [
    "a selector forbids to share",
    local("b", ["charlie"], { labels, annotations: { "metallb.io/allow-shared-ip": "" } }),
  ],
] as const)
  test(`an address is not pulled away from its Pods by a Service that ${what}`, (t) => {
    const cluster = view({ snapshot: snapshot(pool({ l2Advertisements: [selecting] })) })
    t.is(buildSharedAddress([local("a", ["alpha"], { labels }), other], cluster), undefined)
  })

test("Services with the same addresses need no common election, unless their Pods decide it", (t) => {
  const cluster = { externalTrafficPolicy: "Cluster" } as const
  const first = local("a", ["alpha"], cluster)
  t.is(buildSharedAddress([first, local("b", ["bravo"], cluster)], view()), undefined)
  const dualStack = local("b", ["bravo"], { ...cluster, ...holding("2001:db8::1", address) })
  t.deepEqual(buildSharedAddress([first, dualStack], view())?.ips, [address, ip("2001:db8::1")])
})

test("a Service without a Pod on the leader of its shared address is told why it gets no traffic", (t) => {
  const sharers = [local("a", ["alpha"]), local("b", ["charlie"])] as const
  const { decision, text } = decide("charlie", ...sharers)
  t.deepEqual(decision, { kind: "withhold", reason: "noLocalEndpoints" })
  t.regex(text, /the address is shared with b, so/)
  t.regex(text, /charlie \(one Service that uses this address has no endpoint on the node, score/)
  t.deepEqual(decide("alpha", ...sharers).decision, { kind: "withhold", reason: "notOwner" })
  t.regex(decide("alpha", ...sharers, local("c", ["charlie"])).text, /alpha \(2 Services that use this address/)
})

test("a Service is still answered if its only live node has a Pod that kube-proxy may not know yet", (t) => {
  const waiting = { ...endpoints("alpha"), waitingNodes: ["charlie"] }
  const cluster = view({ speakers: new Set(["charlie"]) })
  const { decision } = decideLayer2(service({ externalTrafficPolicy: "Local" }), [address], [l2()], waiting, cluster)
  t.is(decision.kind, "announce")
})

test("a waiting Pod of one Service does not hide that its node serves another", (t) => {
  const waiting = { ...local("b", []), endpoints: { ...endpoints("alpha"), waitingNodes: ["charlie"] } }
  t.is(decide("charlie", local("a", ["charlie"]), waiting).decision.kind, "announce")
})

test("such a Service keeps the address that it has for itself, on the node of its Pod", (t) => {
  const web = local("web", ["alpha"], holding("192.0.2.48", "2001:db8::1"))
  const dns = local("dns", ["bravo"], holding("192.0.2.49", "2001:db8::1"))
  const listAnnounced = (nodeName: string) =>
    [web, dns].flatMap(({ service, endpoints }) => {
      const cluster = view({ nodeName })
      const { decision } = decideService(service, endpoints, cluster, {
        shared: buildSharedAddress([web, dns], cluster),
      })
      const isAnnounced = decision.kind === "considered" && decision.layer2.decision.kind === "announce"
      return isAnnounced ? (decision.layer2Ips ?? decision.ips) : []
    })
  const [alpha, bravo] = [listAnnounced("alpha"), listAnnounced("bravo")]
  t.deepEqual([alpha[0], bravo[0]] as unknown, ["192.0.2.48", "192.0.2.49"])
  t.is([...alpha, ...bravo].filter((one) => one === "2001:db8::1").length, 1)
})
