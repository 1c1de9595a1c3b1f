import { servable } from "../../decisions/announcement/endpoints.ts"
import type { Finding, Seen } from "../diagnosis.ts"
import type { Known } from "../known.ts"
import type { EndpointSeen } from "../observations.ts"
import { answersTo, whyUnseen } from "../seen.ts"
import { addressesOf, list, plural, unique, verb } from "../words.ts"

export type Endpoints =
  | { readonly kind: "unseen" }
  | {
      readonly kind: "looked"
      /** From which node they were asked. */
      readonly from: string
      readonly accepting: number
      readonly bad: readonly EndpointSeen[]
      readonly ports: readonly number[]
      readonly all: number
    }

/** The endpoints as a node that announces reaches them: it is the one whose traffic goes there. */
export function judgeEndpoints(known: Known): Endpoints {
  const { layer2, bgp } = known.announced
  const announcing = [...(layer2 === undefined ? [] : [layer2.node]), ...bgp.map(({ node }) => node)]
  const answers = answersTo(known, "endpoints").filter(({ seen }) => seen.endpoints.length > 0)
  const asked = answers.find(({ node }) => announcing.includes(node)) ?? answers[0]
  if (asked === undefined) return { kind: "unseen" }
  const local = known.service.externalTrafficPolicy === "Local"
  const ready = asked.seen.endpoints.filter((one) => one.ready && (!local || one.node === asked.node))
  if (ready.length === 0) return { kind: "unseen" }
  // One that a newer look found good is good: Pods come and go.
  const bad = ready.filter(({ outcome }) => outcome !== "accepted")
  const ports = unique(ready.map(({ port }) => port))
  return { kind: "looked", from: asked.node, accepting: ready.length - bad.length, bad, ports, all: ready.length }
}

export function seeEndpoints(known: Known): Seen {
  const { endpoints, service } = known
  const ready = servable({ key: service.key, endpoints }).length
  const looked = judgeEndpoints(known)
  if (known.network.kind === "not-asked") return { unseen: `${ready} of ${endpoints.length} ready` }
  if (looked.kind === "unseen")
    return { unseen: `${ready} of ${endpoints.length} ready; not asked: ${whyUnseen(known, "endpoints")}` }
  const { from, accepting, bad, ports, all } = looked
  const port = `port ${list(ports.map(String))}`
  if (bad.length === 0) return { ok: `${all} of ${all} accept on ${port}, asked from ${from}` }
  return { fail: finding(known, looked, `${accepting} of ${all} accept`, port) }
}

type Looked = Extract<Endpoints, { kind: "looked" }>

function finding(known: Known, { from, accepting, bad, all }: Looked, count: string, port: string): Finding {
  const { service } = known
  const nameOf = ({ address }: EndpointSeen): string => known.pods.get(address) ?? address
  // Of a Pod with two addresses each is asked.
  const named = list(unique(bad.map((one) => `${nameOf(one)}${one.node === undefined ? "" : ` (${one.node})`}`)))
  const some = accepting > 0
  const addresses = list(addressesOf(known))
  const partly = `answers ${plural(accepting, "time")} of ${all} at ${addresses}`
  const [first] = bad
  const pod = first === undefined ? "POD" : nameOf(first)
  const refusing = bad.filter(({ outcome }) => outcome === "refused")
  if (refusing.length === bad.length)
    return {
      cause: some ? "some-endpoints-refuse" : "endpoints-refuse",
      effect: some ? partly : `is reached at ${addresses} and refused by the application`,
      because: some ? `${named} ${verb(bad, "refuses", "refuse")} ${port}` : `nothing listens on ${port} of its Pods`,
      measured: `${count}: ${named} ${verb(bad, "refuses", "refuse")} ${port}`,
      why: [
        "The way to the Pods is in order; the refusals come from them. Kubernetes calls them ready: they have no readiness probe, or one that asks for something else.",
      ],
      fix: [
        {
          text: "compare the port that it listens on with targetPort of the Service",
          run: `kubectl -n ${service.namespace} logs ${pod}`,
        },
      ],
    }
  const own = answersTo(known, "endpoints")
  const fromOwnNode = (one: EndpointSeen): EndpointSeen | undefined =>
    own
      .find(({ node }) => node === one.node)
      ?.seen.endpoints.find((other) => other.address === one.address && other.port === one.port)
  const reachedAtHome = bad.filter((one) => one.node !== from && fromOwnNode(one)?.outcome === "accepted")
  if (reachedAtHome.length > 0)
    return {
      cause: "pod-network-broken",
      effect: some ? partly : `does not answer at ${addresses}`,
      because: `the Pod network does not carry traffic from ${from} to ${list(unique(reachedAtHome.flatMap(({ node }) => node ?? [])))}`,
      measured: `${count}: ${named} ${verb(bad, "gives", "give")} no answer to ${from}, and accept on their own node`,
      why: [
        "The CNI, or a firewall between the nodes, drops it. Tunnels need their port: VXLAN UDP 4789 or 8472, IP-in-IP protocol 4, WireGuard UDP 51820.",
      ],
      fix: [
        {
          text: `look at the CNI's Pods on ${from} and on the other node`,
          run: `kubectl -n kube-system get pods -o wide`,
        },
      ],
      see: [{ text: "on both nodes", run: `tcpdump -ni any host ${first?.address ?? ""}` }],
    }
  return {
    cause: some ? "some-endpoints-silent" : "endpoints-silent",
    effect: some ? partly : `does not answer at ${addresses}`,
    because: `${named} ${verb(bad, "gives", "give")} no answer`,
    measured: `${count}: no answer from ${named}, asked from ${from}`,
    why: [
      "A refusal would come from the application. Silence comes from a network policy, a firewall, the CNI, or a process that hangs.",
    ],
    fix: [
      { run: `kubectl -n ${service.namespace} get networkpolicies` },
      { run: `kubectl -n ${service.namespace} describe pod ${pod}` },
    ],
  }
}
