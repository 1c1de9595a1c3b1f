import test from "ava"
import { type DownLinks, hashName } from "../../../../cluster/node-meta.ts"
import type { L2Advertisement } from "../../../../config/snapshot.ts"
import type { ClusterView } from "../../../../decisions/announcement/cluster-view.ts"
import { selectDownLinks } from "../../../../decisions/announcement/down-links.ts"
import { decideLayer2, findLayer2Leader } from "../../../../decisions/announcement/layer2.ts"
import { endpoints, ip, l2, service, view } from "../../../support/announcer/objects.ts"

const subnet = (prefix: string, name = "eth1") => ({ interface: hashName(name), prefix })
const lost = (...prefixes: readonly string[]): DownLinks => ({
  interfaces: [],
  subnets: prefixes.map((prefix) => subnet(prefix)),
})
const eth1Down: DownLinks = { interfaces: [hashName("eth1")], subnets: [] }
const [v4, v6] = ["192.0.2.0/24", "2001:db8::/64"]

/** By the hash: charlie, bravo, alpha. */
function elect(
  down: Readonly<Record<string, DownLinks>>,
  advertisements: readonly L2Advertisement[] = [l2()],
  around: Partial<ClusterView> = {},
) {
  const cluster = view({ downLinks: new Map(Object.entries(down)), ...around })
  const ips = [ip("192.0.2.10"), ip("2001:db8::10")] as const
  return findLayer2Leader(decideLayer2(service(), ips, advertisements, endpoints("alpha"), cluster))
}

test("an address leaves a node that has lost the link to its clients", (t) => {
  t.is(elect({ charlie: lost(v4) }), "bravo")
  t.is(elect({ charlie: lost(v6) }), "bravo")
  t.is(elect({ charlie: eth1Down }, [l2({ interfaces: ["eth1"] })]), "bravo")
})

test("an address stays when a link fails that it does not need", (t) => {
  t.is(elect({ charlie: lost("198.51.100.0/24") }), "charlie")
  t.is(elect({ charlie: lost(v4) }, [l2({ interfaces: ["eth0"] })]), "charlie")
  t.is(elect({ charlie: eth1Down }, [l2({ interfaces: ["eth0", "eth1"] })]), "charlie")
})

test("an interface that only other nodes use does not keep an address on a node without a link", (t) => {
  const others = l2({ name: "others", nodes: new Set(["alpha", "bravo"]), interfaces: ["eth0"] })
  t.is(elect({ charlie: eth1Down }, [l2({ interfaces: ["eth1"] }), others]), "bravo")
})

test("an address is still answered if every eligible node has lost a link", (t) => {
  t.is(elect({ alpha: lost(v4), bravo: lost(v4), charlie: lost(v4) }), "charlie")
  t.is(elect({ bravo: lost(v4), charlie: lost(v4) }, [l2()], { drained: new Set(["alpha"]) }), "charlie")
  t.is(elect({ alpha: lost(v6), bravo: lost(v4, v6), charlie: lost(v4, v6) }), "alpha", "it still has IPv4")
})

test("without gossip, a node does not give an address up for a link that no other node hears of", (t) => {
  t.is(elect({ charlie: lost(v4) }, [l2()], { speakers: "off" }), "charlie")
})

test("only links that can matter to an address use up the room in gossip", (t) => {
  const cluster = view({ interfaces: new Set(["eth1"]) })
  const [wider, narrower, pods] = [subnet("192.0.0.0/16"), subnet("192.0.2.128/25"), subnet("10.244.0.0/24")]
  t.deepEqual(selectDownLinks({ interfaces: ["eth1", "veth7"], subnets: [wider, narrower, pods] }, cluster), {
    interfaces: [hashName("eth1")],
    subnets: [wider, narrower],
  })
  t.is(selectDownLinks({ interfaces: ["veth7"], subnets: [pods] }, cluster), undefined)
})
