import test from "ava"
import { buildFrrConfiguration } from "../../../../actors/frr/neighbors.ts"
import type { DesiredBgpPeer } from "../../../../actors/session/messages.ts"
import { toFrrConfigurationSpec } from "../../../../protocols/frr/object.ts"
import { exampleRouter, withSession } from "../../../support/frr/examples.ts"

const specOf = (...peers: DesiredBgpPeer[]) =>
  toFrrConfigurationSpec(buildFrrConfiguration(peers).configuration, "node-a")
const nodeSelector = { matchLabels: { "kubernetes.io/hostname": "node-a" } }

test("one neighbor and one Service give the same object as MetalLB", (t) => {
  const { timers: _, ...frr } = exampleRouter.frr ?? { myASN: 64512, bfdProfiles: [] }
  t.deepEqual(specOf({ ...exampleRouter, frr }), {
    nodeSelector,
    bgp: {
      routers: [
        {
          asn: 64512,
          prefixes: ["198.51.100.7/32"],
          neighbors: [
            {
              address: "192.0.2.254",
              asn: 64600,
              port: 179,
              toAdvertise: {
                allowed: { prefixes: ["198.51.100.7/32"] },
                withLocalPref: [{ localPref: 300, prefixes: ["198.51.100.7/32"] }],
                withCommunity: [{ community: "64512:10", prefixes: ["198.51.100.7/32"] }],
              },
            },
          ],
        },
      ],
    },
  })
})

test("without a peer, the object has only the node selector and an empty bgp", (t) => {
  t.deepEqual(specOf(), { nodeSelector, bgp: {} })
})

test("every neighbor field is set, except sourceAddress and localASN", (t) => {
  const spec = specOf({
    ...withSession(exampleRouter, {
      address: "eth1",
      interface: "eth1",
      vrf: "red",
      routerId: "192.0.2.1",
      peerASN: "external",
      myASN: 64999,
      sourceAddress: "192.0.2.9",
      connectSeconds: 90,
      password: "hunter2",
      families: ["ipv4", "ipv6"],
      gracefulRestart: { seconds: 120 },
    }),
    routes: [],
    frr: {
      myASN: 64512,
      multihop: true,
      disableMP: true,
      bfdProfile: "quick",
      bfdProfiles: [
        { name: "quick", receiveInterval: 100 },
        { name: "other", echoMode: true },
      ],
      timers: { holdMs: 10_000, keepaliveMs: 10_000 / 3 },
    },
  })

  t.deepEqual(spec.bgp, {
    routers: [
      {
        asn: 64512,
        id: "192.0.2.1",
        vrf: "red",
        neighbors: [
          {
            interface: "eth1",
            dynamicASN: "external",
            port: 179,
            password: "hunter2",
            holdTime: "10s",
            keepaliveTime: "3.333333333s",
            connectTime: "1m30s",
            ebgpMultiHop: true,
            bfdProfile: "quick",
            enableGracefulRestart: true,
            disableMP: true,
            dualStackAddressFamily: true,
          },
        ],
      },
    ],
    bfdProfiles: [
      { name: "other", echoMode: true, passiveMode: false },
      { name: "quick", echoMode: false, passiveMode: false, receiveInterval: 100 },
    ],
  })
})

test("lists are sorted like Go strings, preferences numerically, and prefixes are unique", (t) => {
  const route = (localPref: number, communities: string[], ...prefixes: string[]) => ({
    localPref,
    communities,
    prefixes,
  })
  const routes = [
    route(1000, ["100:1", "20:1"], "198.51.100.9/32", "198.51.100.10/32"),
    route(200, ["20:1", "1:2:3"], "198.51.100.7/32"),
  ]
  const neighbor = specOf({ ...exampleRouter, routes }).bgp.routers?.[0]?.neighbors[0]?.toAdvertise
  t.deepEqual(neighbor, {
    allowed: { prefixes: ["198.51.100.10/32", "198.51.100.7/32", "198.51.100.9/32"] },
    withLocalPref: [
      { localPref: 200, prefixes: ["198.51.100.7/32"] },
      { localPref: 1000, prefixes: ["198.51.100.10/32", "198.51.100.9/32"] },
    ],
    withCommunity: [
      { community: "100:1", prefixes: ["198.51.100.10/32", "198.51.100.9/32"] },
      { community: "20:1", prefixes: ["198.51.100.10/32", "198.51.100.7/32", "198.51.100.9/32"] },
      { community: "large:1:2:3", prefixes: ["198.51.100.7/32"] },
    ],
  })
})

test("prepends are written for eBGP neighbors alone, within the limit of frr-k8s", (t) => {
  const routes = [32, 2].map((prepend) => ({
    localPref: 0,
    communities: [],
    prepend,
    prefixes: [`198.51.100.${prepend}/32`],
  }))
  const prepends = (peerASN: number) =>
    specOf({ ...withSession(exampleRouter, { peerASN }), routes }).bgp.routers?.[0]?.neighbors[0]?.toAdvertise
      ?.withAsPathPrepend
  t.deepEqual(prepends(64600), [
    { asPathPrepend: 2, prefixes: ["198.51.100.2/32"] },
    { asPathPrepend: 10, prefixes: ["198.51.100.32/32"] },
  ])
  t.is(prepends(64512), undefined)
})
