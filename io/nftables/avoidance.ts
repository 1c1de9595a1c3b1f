/**
 * The rules that keep new connections from Pods that do not answer.
 *
 * A client's first connection meets the cluster's own rules. If these have sent it to a Pod of the Service, and have set
 * kube-proxy's mark, the client is remembered. If that Pod is avoided, the packet is also dropped. The next connections of a
 * remembered client, and so its retransmission, take the *detour*: it runs before kube-proxy, and chooses a living Pod.
 * A detoured connection does not prolong that memory, so the cluster's rules are asked again when it ends.
 */
import { type AvoidedAddress, clientsPerSecond, masqueradeMark, portProtocols } from "../../common/nat-tables.ts"
import { toHostOrder } from "../netfilter.ts"
import * as nft from "./expressions.ts"
import { type Chain, dnatPriority, type SharedChain, type TableLayout, types } from "./layout.ts"

const { load, isIn, isNotIn, decide } = nft
const memory = { timeoutMs: 10_000, size: 262_144 }
const protocols = Object.values(portProtocols)
/** What the host's rules may tell clients of one address apart by. */
const origins = {
  prerouting: { field: nft.meta("iifname"), type: types.interface },
  output: { field: nft.meta("skuid"), type: types.user },
}
const hooks = ["prerouting", "output"] as const

const hasLease = [load(nft.meta("l4proto")), isIn("lease")]
const isMarked = [load(nft.meta("mark")), nft.testBits("any", toHostOrder(masqueradeMark))]
const isTranslated = [nft.hasState("new"), nft.hasStatus("any", "dnat"), ...hasLease]
const forEachProtocol = (rule: nft.Rule) => protocols.map((protocol) => [nft.hasProtocol(protocol), ...rule])

export function describeAvoidance(family: nft.Family): TableLayout<null, AvoidedAddress> {
  const address = types[family]
  const port = [address, types.protocol, types.port]
  const clients = hooks.map((hook) => [`clients-${hook}`, { key: [origins[hook].type, address, ...port], ...memory }])
  return {
    lease: { key: types.protocol, list: () => protocols },
    counters: ["seen", "crowded"],
    sets: {
      dead: { key: [address, address] },
      living: { key: [address, address] },
      ports: { key: port },
      detours: { key: port, value: "chain" },
      targets: { key: [...port, types.index], value: [address, types.port] },
      ...Object.fromEntries(clients),
      rates: { key: [address], ...memory },
      // The addresses for which another program sets the mark. kube-proxy may then have another one.
      foreign: { key: [address], ...memory },
    },
    buildChains: () => [...hooks.flatMap((hook) => buildHook(family, hook)), buildMarkTest(family)],
    *listEntry(ip, { dead, living, ports }) {
      for (const pod of dead) yield ["dead", [ip, pod]]
      for (const pod of living) yield ["living", [ip, pod]]
      for (const { protocol, port: number, isSticky, targets } of ports) {
        const key = [ip, portProtocols[protocol], number]
        yield ["ports", key]
        if (targets.length > 0) yield ["detours", key, buildDetour(family, isSticky, targets.length)]
        for (const [index, target] of targets.entries())
          yield ["targets", [...key, index], [target.address, target.port]]
      }
    },
  }
}

function buildHook(family: nft.Family, hook: keyof typeof origins): readonly Chain[] {
  const { source, destination, protocol, port, originalDestination, originalPort } = nft.getFields(family)
  const [clients, chosen, admit] = [`clients-${hook}`, `chosen-${hook}`, `admit-${hook}`]
  const asked = [destination, protocol, port]
  const original = [originalDestination, protocol, originalPort]
  const isRemembered = [load(origins[hook].field, source, ...asked), isIn(clients)]
  const client = load(origins[hook].field, source, ...original)
  const isNewClient = [...isMarked, client, isNotIn(clients)]
  const hasRoom = [load(originalDestination), nft.keepsPacketRate("rates", clientsPerSecond)]
  const pod = load(originalDestination, destination)
  return [
    {
      name: `nat-${hook}`,
      base: { type: "nat", hook, priority: dnatPriority - 1 },
      rules: [
        [...isMarked, load(...asked), isIn("ports"), load(destination), nft.changeSet("update", "foreign")],
        [...hasLease, ...isRemembered, load(destination), isNotIn("foreign"), load(...asked), nft.dispatch("detours")],
      ],
    },
    {
      name: `filter-${hook}`,
      base: { type: "filter", hook, priority: dnatPriority + 1 },
      rules: forEachProtocol([...isTranslated, load(...original), isIn("ports"), decide("goto", chosen)]),
    },
    {
      name: chosen,
      rules: [
        [pod, isIn("living"), nft.count("seen"), decide("goto", admit)],
        [pod, isIn("dead"), nft.count("seen"), decide("jump", admit)],
        // A full set ends the rule that adds to it, so the drop has its own.
        [pod, isIn("dead"), decide("drop")],
      ],
    },
    {
      name: admit,
      rules: [
        ...forEachProtocol([...isNewClient, ...hasRoom, client, nft.changeSet("add", clients)]),
        ...forEachProtocol([...isNewClient, nft.count("crowded")]),
      ],
    },
  ]
}

/** A nat rule of the host can set the mark too. It is not kube-proxy's if a connection leaves with it, and is not masqueraded. */
function buildMarkTest(family: nft.Family): Chain {
  const { protocol, originalDestination, originalPort } = nft.getFields(family)
  const isOurs = [load(originalDestination, protocol, originalPort), isIn("ports")]
  const isNews = [load(originalDestination), isNotIn("foreign")]
  const record = [load(originalDestination), nft.changeSet("add", "foreign"), decide("drop")]
  return {
    name: "filter-postrouting",
    base: { type: "filter", hook: "postrouting", priority: 1 - dnatPriority },
    rules: forEachProtocol([
      ...isMarked,
      ...isTranslated,
      nft.hasStatus("none", "snat"),
      ...isOurs,
      ...isNews,
      ...record,
    ]),
  }
}

/** Chooses one of `count` targets. */
const buildDetour = (family: nft.Family, isSticky: boolean, count: number): SharedChain => ({
  name: `${isSticky ? "hash" : "random"}-${count}`,
  buildRules() {
    const { source, destination, protocol, port } = nft.getFields(family)
    const index = isSticky ? nft.hash(source, count) : nft.random(count)
    return [[nft.addMark(masqueradeMark), load(destination, protocol, port, index), nft.translateBy(family, "targets")]]
  },
})
