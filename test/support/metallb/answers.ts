// What `troupe diagnose` must answer for each trouble of a cluster that runs MetalLB. `test/e2e/metallb/` causes the troubles.
import assert from "node:assert/strict"

/** `frr` is the sidecar, which is run with a version before 0.16. */
export const backends = ["frr-k8s", "native", "frr"] as const
export type Backend = (typeof backends)[number]

interface Answer {
  readonly service: string
  readonly exitCode: 0 | 1 | 2
  /** Matches the text, whose lines are joined by one space. */
  readonly text: RegExp
  readonly only?: Backend
}

const answer = (service: string, exitCode: Answer["exitCode"], text: RegExp, only?: Backend): Answer => ({
  service,
  exitCode,
  text,
  ...(only && { only }),
})

export const answers = {
  healthy: answer("web", 0, /^default\/web answers at 192.0.2.200 from this machine ok .* Not tested: - Other [^-]*$/),
  "healthy-cached": answer("web", 0, /from this machine ok .* ARP was not tested/),
  "healthy-dual-stack": answer("dual", 0, /answers at 192.0.2.201 and 2001:db8:1::200 from this machine ok /),
  "healthy-bgp": answer("routed", 0, /answers at 198.51.100.1 from this machine ok /),
  "healthy-tainted": answer("web", 0, /from this machine ok /),
  "healthy-greeter": answer("new", 0, /connects twice to TCP port 80.* speaks first/),
  servicelb: answer("web", 2, /can lose its address at any time: the ServiceLB of k3s .* --disable=servicelb/, "frr"),
  cordoned: answer("web", 2, /Possible causes: - MetalLB \S+ announces nothing from a cordoned node/, "frr"),
  "pool-full": answer("new", 2, /has no address: pool segment has no free address/),
  "no-advertisement": answer("web", 2, /: no advertisement selects pool segment/),
  "exclude-label": answer("web", 2, /: node-1 and node-2 have the label exclude-from-external-load-balancers/),
  "no-endpoints": answer("web", 2, /: the Service has no endpoints/),
  "wrong-port": answer(
    "web",
    2,
    /: TCP port 80 is refused Possible causes: - The Pods do not listen on the Service's targetPort/,
  ),
  "wrong-port-bgp": answer("routed", 2, /: TCP port 80 is refused/),
  "arp-blocked": answer(
    "web",
    2,
    /: nobody answers ARP, although node-2 announces .* arping -c 3 -I eth0 192.0.2.200 - On node-2: tcpdump/,
  ),
  "ndp-blocked": answer("dual", 2, /not over IPv6 .*: nobody answers NDP, although node-\d announces .* ndisc6/),
  "node-drops": answer("web", 2, /: the address resolves to node-2, and TCP port 80 times out .* On node-2: tcpdump/),
  "replies-lost": answer(
    "web",
    2,
    /: the address resolves to node-2, and TCP port 80 times out .* The replies take another way/,
  ),
  "one-pod-fails": answer("web", 2, /is unreliable at 192.0.2.200 \(\d+ of 16 connections fail/),
  "source-ranges": answer("web", 1, /loadBalancerSourceRanges excludes 192.0.2.100/),
  "other-host": answer("web", 2, /: another MAC than that of node-2 answers/),
  "other-node": answer("web", 2, /is unreliable .*: node-1 answers for the address, although node-2 announces it/),
  "old-interface": answer("web", 2, /only until its speaker restarts: .* no usable interface eth7 .* announceFailed/),
  "mended-interface": answer("web", 0, /from this machine ok /),
  "wrong-interface": answer("new", 2, /does not answer .* no usable interface eth7 .* announceFailed/),
  "pool-outside-subnet": answer("new", 2, /layer 2 pool extra is outside the subnet of node-\d/),
  "bgp-pool-in-subnet": answer("new", 2, /pool extra is inside the client's subnet but is announced by BGP only/),
  "bgp-lacks-ipv6": answer(
    "new",
    2,
    /no BGP session carries IPv6, because BGPPeer router does not enable it/,
    "frr-k8s",
  ),
  "invalid-configuration": answer(
    "new",
    2,
    /: the configuration is invalid, .* (peer extra|logs lb-metallb-speaker.* stale configuration)/,
  ),
  "router-drops": answer(
    "routed",
    1,
    /does not answer from this machine.* The router has no route.* (vtysh|logs speaker)/,
  ),
  "bgp-down": answer(
    "routed",
    2,
    /: the BGP session to router \(192.0.2.1\) is down \([\w ]+ on node-1.* node-2\) .* (vtysh|logs speaker)/,
  ),
  "bgp-mended": answer("routed", 0, /answers at 198.51.100.1 from this machine/),
  "gossip-blocked": answer("web", 2, /is unreliable .* port 7946/),
  "no-controller": answer(
    "new",
    2,
    /has no address: no controller is running because Deployment (lb-metallb-)?controller is scaled to 0/,
  ),
} satisfies Record<string, Answer>

export type Trouble = keyof typeof answers

export const listTroubles = (backend: Backend): readonly Trouble[] =>
  (Object.keys(answers) as Trouble[]).filter((name) => (answers[name].only ?? backend) === backend)

/** Checks what holds for each answer, and then this trouble's. */
export function assertAnswer(trouble: Trouble, exitCode: number | null, text: string): void {
  const rows = text.trimEnd().split("\n")
  const joined = text.replace(/\s+/g, " ").trim()
  assert.match(joined, answers[trouble].text)
  assert.equal(exitCode, answers[trouble].exitCode)
  assert(rows.reduce((sum, row) => sum + Math.ceil((row.length || 1) / 80), 0) < 24, "it does not fit the terminal")
  assert.equal(joined.split("This cluster runs MetalLB").length, 2)
  assert.doesNotMatch(joined, /\b404\b|Troupe|troupe\.dev|troupe (?!config check)|--from nodes/)
}
