import { omitUndefined } from "../../../common/omit-undefined.ts"
import { endpoints, installNamespace, node, pool, resource, service } from "../../support/cli/small-cluster.ts"
import { nodeAsn, routerPort } from "./generate.ts"
import type { NodeRow } from "./nodes.ts"
import type { Layout } from "./testbed.ts"

/** A row whose `#` has been replaced. Only its BGP session announces the two `services`. */
export interface NumberedRow extends NodeRow {
  readonly link: string
  readonly services: { readonly ipv4: string; readonly ipv6: string }
}

export function numberRow(row: NodeRow, position: number): NumberedRow {
  const whole: NumberedRow = { ...row, link: "eth#", services: { ipv4: "198.51.100.#", ipv6: "2001:db8::#" } }
  return JSON.parse(JSON.stringify(whole).replaceAll("#", String(position + 1)))
}

/** The router connects from these addresses. They are on a link of their own, which carries the replies of all rows. */
export const client = { ipv4: "203.0.113.1", ipv6: "2001:db8:c::1" }
const routerId = "203.0.113.2"

/** BFD must survive a busy machine. */
const detectMultiplier = 20

export function buildNodeLayout(rows: readonly NumberedRow[], router: "frr" | "bird", routerAsn: number): Layout {
  const links = ["back", ...rows.map(({ link }) => link)]
  const up = links.map((link) => `link set ${link} up`)
  return {
    name: `${router}${routerAsn}`,
    objects: [
      { apiVersion: "v1", kind: "Namespace", metadata: { name: installNamespace } },
      node("n1"),
      resource("BFDProfile", "bfd", { detectMultiplier }),
      ...rows.flatMap((row) => listObjects(row, routerAsn)),
    ],
    links,
    commands: {
      router: [
        ...up,
        `address add ${client.ipv4}/24 dev back`,
        `address add ${client.ipv6}/64 dev back`,
        ...rows.flatMap((row) => row.router ?? []),
      ],
      node: [
        ...up,
        `address add ${routerId}/24 dev back`,
        "address add 2001:db8:c::2/64 dev back",
        // Nothing listens, so a connection that reaches a Service is refused.
        "route add local 198.51.100.0/24 dev lo",
        "route add local 2001:db8::/64 dev lo",
        ...rows.flatMap((row) => row.node ?? []),
      ],
    },
    router: router === "frr" ? configureFrr(rows, routerAsn) : configureBird(rows, routerAsn),
    nodeFrr: configureNodeFrr(rows, routerAsn),
  }
}

function listObjects({ link, ends, peering, services }: NumberedRow, routerAsn: number) {
  const peer = omitUndefined({
    myASN: nodeAsn,
    peerASN: routerAsn,
    routerID: routerId,
    peerPort: routerPort,
    peerAddress: peering === "interface" ? undefined : ends.router,
    interface: peering === "interface" ? link : undefined,
    sourceAddress: peering === "source" || peering === "loopbacks" ? ends.node : undefined,
    ebgpMultiHop: peering === "loopbacks" && routerAsn !== nodeAsn,
    connectTime: "1s",
    dualStackAddressFamily: true,
    bfdProfile: "bfd",
  })
  return [
    resource("BGPPeer", link, { ...peer }, "v1beta2"),
    pool(link, [`${services.ipv4}/32`, `${services.ipv6}/128`]),
    resource("BGPAdvertisement", link, { peers: [link], ipAddressPools: [link] }),
    ...Object.entries(services).flatMap(([family, ip]) => [
      service(`${link}-${family}`, { ip, spec: { clusterIPs: undefined } }),
      endpoints(`${link}-${family}`, "n1"),
    ]),
  ]
}

const bfdd = `bfd\n profile patient\n  detect-multiplier ${detectMultiplier}\n`

/** Configures FRR on the node as MetalLB would for the objects of `listObjects`. */
function configureNodeFrr(rows: readonly NumberedRow[], routerAsn: number): Layout["router"] {
  const filters = rows.flatMap(({ link, services }) => [
    `ip prefix-list ${link} permit ${services.ipv4}/32`,
    `ipv6 prefix-list ${link} permit ${services.ipv6}/128`,
  ])
  const sessions = rows.flatMap(({ link, ends, peering, services }) => {
    const neighbor = ` neighbor ${peering === "interface" ? link : ends.router}`
    const lines = [`${peering === "interface" ? "interface " : ""}remote-as ${routerAsn}`, `port ${routerPort}`]
    lines.push("timers connect 1", "bfd profile patient")
    if (peering === "source" || peering === "loopbacks") lines.push(`update-source ${ends.node}`)
    if (peering === "loopbacks" && routerAsn !== nodeAsn) lines.push("ebgp-multihop")
    const families = Object.entries({ ipv4: `${services.ipv4}/32`, ipv6: `${services.ipv6}/128` })
    return [
      ...lines.map((line) => `${neighbor} ${line}`),
      ...families.flatMap(([family, prefix]) => [
        ` address-family ${family} unicast`,
        ` ${neighbor} activate`,
        ` ${neighbor} prefix-list ${link} out`,
        ` ${neighbor} route-map nothing in`,
        `  network ${prefix}`,
        " exit-address-family",
      ]),
    ]
  })
  const bgpd = [
    ...filters,
    "route-map nothing deny 1",
    `router bgp ${nodeAsn}`,
    ` bgp router-id ${routerId}`,
    " no bgp ebgp-requires-policy",
    " no bgp network import-check",
    ...sessions,
  ]
  return { bgpd: `${bgpd.join("\n")}\n`, bfdd }
}

function configureFrr(rows: readonly NumberedRow[], asn: number): Layout["router"] {
  const sessions = rows.flatMap(({ ends, peering }) => {
    const lines = [`remote-as ${nodeAsn}`, "passive", "bfd profile patient"]
    if (peering === "loopbacks") lines.push(`update-source ${ends.router}`)
    if (peering === "loopbacks" && asn !== nodeAsn) lines.push("ebgp-multihop")
    return lines.map((line) => ` neighbor ${ends.node} ${line}`)
  })
  const bgpd = [
    `router bgp ${asn}`,
    ` bgp router-id ${client.ipv4}`,
    " no bgp ebgp-requires-policy",
    ...sessions,
    " address-family ipv6 unicast",
    ...rows.map(({ ends }) => `  neighbor ${ends.node} activate`),
  ]
  return { bgpd: `${bgpd.join("\n")}\n`, bfdd }
}

function configureBird(rows: readonly NumberedRow[], asn: number): Layout["router"] {
  const timers = `{ interval 300 ms; multiplier ${detectMultiplier}; }`
  const sessions = rows.map(
    ({ link, ends, peering }) => `protocol bgp ${link} {
      local ${ends.router} port ${routerPort} as ${asn}; neighbor ${ends.node} as ${nodeAsn};
      ${peering === "loopbacks" ? "multihop" : "direct"}; passive; bfd on; error wait time 1, 2;
      ipv4 { import all; export none; }; ipv6 { import all; export none; };
    }`,
  )
  const kernel = ["ipv4", "ipv6"].map(
    (family) => `protocol kernel { learn; ${family} { import all; export where source = RTS_BGP; }; }`,
  )
  const bird = [
    `router id ${client.ipv4}; protocol device {} protocol direct { ipv4; ipv6; }`,
    `protocol bfd { interface "*" ${timers}; multihop ${timers}; }`,
    ...kernel,
    ...sessions,
  ]
  return { bird: bird.join("\n") }
}
