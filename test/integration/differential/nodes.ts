import type { IpCommands } from "./testbed.ts"

/** What the router gets from a node: a connection to a Service of each family, and a BFD session that is up. */
export const results = ["ipv4", "ipv6", "bfd"] as const
export type Result = (typeof results)[number]

/**
 * One way in which a node can be connected. In all texts, `#` stands for the number of the row, so that all rows fit
 * into one namespace. The link is `eth#` on both sides. Each BGP session carries both families, and has BFD.
 */
export interface NodeRow extends IpCommands {
  readonly title: string
  /** The two ends of the BGP session. */
  readonly ends: { readonly router: string; readonly node: string }
  /** `address`, the default, leaves the source to the kernel. `source` sets it, and `loopbacks` is multihop as well. */
  readonly peering?: "address" | "source" | "loopbacks" | "interface"
  /** What happens once the BGP session is up. */
  readonly change?: IpCommands
  /** The routers that need not reach the IPv6 Service, because they do not with FRR on the node either. */
  readonly withoutIpv6?: readonly ("frr" | "bird")[]
  /** With iBGP, such a node uses multihop BFD and its router single-hop, so BFD stays down with FRR on the node too. */
  readonly hasNoSubnet?: true
  /** The families that FRR on the node can fail to serve, so that the test does not wait for it. */
  readonly frrMayLack?: readonly Result[]
}

const add = (address: string, options = "") => `address add ${address} dev eth# ${options}`
const remove = (address: string) => `address delete ${address} dev eth#`
const deprecate = (address: string) => `address change ${address} dev eth# preferred_lft 0`

const node4 = add("10.0.#.2/24")
const node6 = add("fd00:#::2/64")
const router4 = add("10.0.#.1/24")
const router6 = add("fd00:#::1/64")
const node = [node4, node6]
const router = [router4, router6]
const overIpv4 = { router: "10.0.#.1", node: "10.0.#.2" }
const overIpv6 = { router: "fd00:#::1", node: "fd00:#::2" }
/** A bridge without ports stands in for a dummy interface, which some kernels lack. */
const addDummy = "link add dummy# up type bridge"
const dummyPort = ["link add port# up master dummy# type veth peer name void#", "link set void# up"]

export const nodeRows: readonly NodeRow[] = [
  { title: "one address of each family, over IPv4", node, router, ends: overIpv4 },
  { title: "one address of each family, over IPv6", node, router, ends: overIpv6 },
  {
    title: "the provider's prefix changes",
    frrMayLack: ["ipv6"],
    node: [...node, add("fd0a:#::2/64")],
    router: [...router, add("fd0a:#::1/64")],
    ends: overIpv4,
    change: {
      router: [remove("fd0a:#::1/64"), add("fd0b:#::1/64")],
      node: [deprecate("fd0a:#::2/64"), add("fd0b:#::2/64")],
    },
  },
  {
    title: "IPv6 loopback addresses of one /64",
    node: [
      ...node,
      addDummy,
      ...dummyPort,
      "address add fd01:#::2/128 dev dummy#",
      "route add fd01:#::1 via fd00:#::1",
    ],
    router: [...router, "address add fd01:#::1/128 dev lo", "route add fd01:#::2 via fd00:#::2"],
    ends: { router: "fd01:#::1", node: "fd01:#::2" },
    peering: "loopbacks",
  },
  {
    title: "IPv4 loopback addresses",
    node: [
      ...node,
      addDummy,
      ...dummyPort,
      "address add 10.1.#.2/32 dev dummy#",
      "address add fd01:#::2/128 dev dummy#",
      "route add 10.1.#.1 via 10.0.#.1",
    ],
    router: [
      ...router,
      "address add 10.1.#.1/32 dev lo",
      "route add 10.1.#.2 via 10.0.#.2",
      "route add fd01:#::2 via fd00:#::2",
    ],
    ends: { router: "10.1.#.1", node: "10.1.#.2" },
    peering: "loopbacks",
  },
  { title: "no global IPv6 address", node: [node4], router: [router4], ends: overIpv4 },
  { title: "no IPv4 address", node: [node6], router: [router6], ends: overIpv6 },
  {
    title: "`interface` on a /31",
    node: [add("10.0.#.1/31")],
    router: [add("10.0.#.0/31")],
    ends: { router: "10.0.#.0", node: "10.0.#.1" },
    peering: "interface",
  },
  {
    title: "`interface` on a /30",
    node: [add("10.0.#.2/30"), node6],
    router: [add("10.0.#.1/30"), router6],
    ends: overIpv4,
    peering: "interface",
  },
  {
    title: "several addresses of each family",
    node: [...node, add("10.1.#.2/24"), add("fd00:#::3/64"), add("fd01:#::2/64")],
    router: [...router, add("fd01:#::1/64")],
    ends: overIpv4,
  },
  {
    title: "a deprecated address of a former prefix",
    frrMayLack: ["ipv6"],
    node: [...node, add("fd0a:#::2/64", "preferred_lft 0")],
    router,
    ends: overIpv4,
  },
  {
    title: "a temporary address that expires",
    frrMayLack: ["ipv6"],
    node: [...node, add("fd00:#::77/64")],
    router,
    ends: overIpv4,
    change: { node: [add("fd00:#::78/64"), remove("fd00:#::77/64")] },
  },
  {
    title: "an address from a prefix that the router lacks",
    withoutIpv6: ["bird"],
    node: [...node, add("fd0a:#::2/64")],
    router,
    ends: overIpv4,
  },
  {
    title: "a secondary IPv4 address with a label",
    node: [...node, add("10.0.#.3/24", "label eth#:1")],
    router,
    ends: { router: "10.0.#.1", node: "10.0.#.3" },
    peering: "source",
  },
  {
    title: "a /32 with an on-link gateway",
    hasNoSubnet: true,
    frrMayLack: ["ipv4", "ipv6"],
    node: [add("10.0.#.2/32"), node6, "route add 10.0.#.1 dev eth#"],
    router,
    ends: overIpv4,
  },
  {
    title: "a /32 with a peer address, and no global IPv6 address",
    hasNoSubnet: true,
    node: [add("10.0.#.2 peer 10.0.#.1/32")],
    router: [router4],
    ends: overIpv4,
  },
  {
    title: "a /128 from DHCPv6",
    hasNoSubnet: true,
    frrMayLack: ["ipv4", "ipv6"],
    node: [node4, add("fd00:#::2/128"), "route add fd00:#::/64 dev eth#"],
    router,
    ends: overIpv6,
  },
  {
    title: "a bridge",
    node: [
      "link add br# up type bridge",
      "link set eth# master br#",
      "address add 10.0.#.2/24 dev br#",
      "address add fd00:#::2/64 dev br#",
    ],
    router,
    ends: overIpv4,
  },
  {
    title: "the node's address is on another interface too",
    node: ["address add 10.0.#.2/32 dev lo", ...node],
    router,
    ends: overIpv4,
  },
  {
    title: "an IPv6 session gains an address",
    // If BFD flaps after the change, FRR connects again from the new address, which the router refuses.
    frrMayLack: ["ipv4", "ipv6"],
    node,
    router,
    ends: overIpv6,
    change: { node: [add("fd00:#::99/64")] },
  },
  {
    title: "the IPv6 next hop is replaced",
    frrMayLack: ["ipv6"],
    node,
    router,
    ends: overIpv4,
    change: { node: [add("fd00:#::3/64"), remove("fd00:#::2/64")] },
  },
  {
    title: "the IPv4 next hop is replaced",
    frrMayLack: ["ipv4"],
    node,
    router: [...router, add("10.1.#.1/24")],
    ends: overIpv6,
    change: { node: [add("10.1.#.2/24"), remove("10.0.#.2/24")], router: [remove("10.0.#.1/24")] },
  },
  {
    title: "the link-local address is replaced",
    frrMayLack: ["ipv6"],
    node: ["address flush dev eth# scope link", add("fe80::2/64"), ...node],
    router,
    ends: overIpv6,
    change: { node: [add("fe80::3/64"), remove("fe80::2/64")] },
  },
]
