import { hash } from "node:crypto"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { BFDProfileSpec, BGPAdvertisementSpec, BGPPeerSpec } from "../../../config/objects.ts"
import type { JsonObject } from "../../../common/json.ts"
import { endpoints, installNamespace, node, pool, resource, service } from "../../support/cli/small-cluster.ts"

/** One BGPPeer with its own link to the router. The link, the peer and its other objects share `name`. */
export interface PeerCase {
  readonly name: string
  /** The link has 10.0.INDEX.0/24 and fd00:INDEX::/64. The router is host 1, and the node is host 2. */
  readonly index: number
  /** Address or interface by which the router knows the node. */
  readonly neighbor: string
  readonly password: string
  readonly peer: BGPPeerSpec
  readonly bfd: BFDProfileSpec | undefined
  readonly advertisement: BGPAdvertisementSpec
}

export const nodeAsn = 64_512
/** Even seeds give iBGP sessions, and odd seeds eBGP sessions. */
export const routerAsnFor = (seed: number): number => (seed % 2 === 0 ? nodeAsn : 64_600)
/** Seeds above 100 put most of the node's links into VRFs. */
export const usesVrfs = (seed: number): boolean => seed > 100
export const routerPort = 1790
const peerCount = 12
const selecting = (value: string) => [{ matchLabels: { group: value } }]

/** Generates BGPPeers, BFDProfiles and BGPAdvertisements. Each seed combines the same field values differently. */
export function generateCases(seed: number): readonly PeerCase[] {
  const drawCounts = new Map<string, number>()
  /** Deals the values of a field in shuffled rounds, so that each value occurs. */
  function draw<const T>(field: string, ...values: T[]): T {
    const count = drawCounts.get(field) ?? 0
    drawCounts.set(field, count + 1)
    const round = Math.floor(count / values.length)
    const shuffled = values
      .map((value, i) => ({ value, lot: hash("sha256", `${seed} ${field} ${round} ${i}`) }))
      .sort((a, b) => a.lot.localeCompare(b.lot))
    return shuffled[count % values.length]?.value as T
  }

  return Array.from({ length: peerCount }, (_, position): PeerCase => {
    const index = position + 1
    const name = `link${index}`
    const transport = draw("transport", "ipv4", "ipv6", "unnumbered")
    const host = (id: number) =>
      ({ ipv4: `10.0.${index}.${id}`, ipv6: `fd00:${index}::${id}`, unnumbered: undefined })[transport]
    const kind = routerAsnFor(seed) === nodeAsn ? "internal" : "external"
    const isDynamic = draw("dynamicASN", true, false, false)
    const hasBfd = draw(`bfd ${transport}`, true, true, false)
    const signing = draw("signing", "none", "inline", "secret", "empty secret")

    const peer: BGPPeerSpec = omitUndefined({
      myASN: nodeAsn,
      peerASN: isDynamic ? undefined : routerAsnFor(seed),
      dynamicASN: isDynamic ? kind : undefined,
      localASN: kind === "external" ? draw("localASN", undefined, 65_001, 4_200_000_000) : undefined,
      ebgpMultiHop:
        kind === "external" && transport !== "unnumbered" ? draw("multihop", true, false, undefined) : undefined,
      peerAddress: host(1),
      interface: transport === "unnumbered" ? name : undefined,
      peerPort: routerPort,
      sourceAddress: draw(`source ${transport}`, host(2), undefined),
      routerID: "10.255.0.2",
      holdTime: draw("holdTime", undefined, "60s", "4m"),
      keepaliveTime: draw("keepaliveTime", undefined, "15s"),
      connectTime: draw("connectTime", "1s", "2s"),
      password: signing === "inline" ? name : undefined,
      passwordSecret: signing.endsWith("secret") ? { name } : undefined,
      bfdProfile: hasBfd ? name : undefined,
      enableGracefulRestart: draw(`restart ${hasBfd}`, true, false),
      dualStackAddressFamily: draw(`dual stack ${transport}`, true, undefined),
      disableMP: draw("disableMP", true, undefined),
      nodeSelectors: draw("peer nodes", selecting("a"), undefined),
      vrf: usesVrfs(seed) ? draw(`vrf ${transport}`, "red", "red", "blue", undefined) : undefined,
    })

    const drawProfile = (): BFDProfileSpec =>
      omitUndefined({
        receiveInterval: draw("receiveInterval", undefined, 250),
        transmitInterval: draw("transmitInterval", undefined, 200),
        detectMultiplier: draw("detectMultiplier", 10, 12),
        echoInterval: draw("echoInterval", undefined, 150),
        echoMode: transport === "ipv4" ? draw("echoMode", true, false) : undefined,
        passiveMode: draw("passiveMode", true, undefined),
        minimumTtl: draw("minimumTtl", 200, undefined),
      })
    const bfd = hasBfd ? drawProfile() : undefined

    const advertisement: BGPAdvertisementSpec = omitUndefined({
      peers: [name],
      // MetalLB rejects echo mode for a peer that gets an IPv6 pool.
      ...(bfd?.echoMode === true
        ? { ipAddressPools: ["ipv4"] }
        : draw<BGPAdvertisementSpec>("pools", {}, { ipAddressPoolSelectors: [{}] })),
      ...draw<BGPAdvertisementSpec>(
        "prefixes",
        {},
        { aggregationLength: 25, aggregationLengthV6: 120 },
        { serviceSelectors: selecting("a") },
      ),
      localPref: draw("localPref", undefined, 250),
      communities: draw("communities", undefined, ["65000:2", "65000:1"], ["large:1:2:3", "no-advertise"]),
      nodeSelectors: draw("advertisement nodes", selecting("a"), undefined),
    })

    const password = signing === "inline" || signing === "secret" ? name : ""
    return { name, index, neighbor: host(2) ?? name, password, peer, bfd, advertisement }
  })
}

/** Returns the commands of `ip` that set up the links of `cases` on each side. */
export function listLinkCommands(cases: readonly PeerCase[]): Readonly<Record<"node" | "router", readonly string[]>> {
  const vrfs = [...new Set(cases.flatMap(({ peer }) => peer.vrf ?? []))].flatMap((vrf, position) => [
    `link add ${vrf} up type vrf table ${100 + position}`,
    ...cases.filter(({ peer }) => peer.vrf === vrf).map(({ name }) => `link set ${name} master ${vrf}`),
  ])
  const setUpLinks = (host: number) =>
    cases.flatMap(({ name, index, peer }) => [
      // Fixed MAC addresses give both testbeds the same link-local addresses.
      `link set ${name} address 02:00:00:00:${index}:${host} up`,
      ...(peer.interface === undefined ? [`10.0.${index}.${host}/24`, `fd00:${index}::${host}/64`] : []).map(
        (address) => `address add ${address} dev ${name}`,
      ),
    ])
  return { router: setUpLinks(1), node: [...vrfs, ...setUpLinks(2)] }
}

/** Returns the content of a cluster with the node `n1`, four Services, and the objects of `cases`. */
export function clusterObjects(cases: readonly PeerCase[]): readonly JsonObject[] {
  const addresses = ["198.51.100.1", "198.51.100.200", "2001:db8::1", "2001:db8::1:1"]
  return [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: installNamespace } },
    node("n1", { group: "a" }),
    pool("ipv4", ["198.51.100.0/24"]),
    pool("ipv6", ["2001:db8::/64"]),
    resource("Community", "names", { communities: [{ name: "no-advertise", value: "65535:65282" }] }),
    ...addresses.flatMap((ip, index) => [
      service(`s${index}`, { ip, labels: { group: index % 2 === 0 ? "a" : "b" }, spec: { clusterIPs: undefined } }),
      endpoints(`s${index}`, "n1"),
    ]),
    ...cases.flatMap(({ name, password, peer, bfd, advertisement }) => [
      {
        apiVersion: "v1",
        kind: "Secret",
        metadata: { name, namespace: installNamespace },
        type: "kubernetes.io/basic-auth",
        data: { password: btoa(password) },
      },
      resource("BFDProfile", name, { ...bfd }),
      resource("BGPPeer", name, { ...peer }, "v1beta2"),
      resource("BGPAdvertisement", name, { ...advertisement }),
    ]),
  ]
}
