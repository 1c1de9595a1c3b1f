// Runs the speakers' probes on a layer 2 Service and a BGP Service, in a healthy lab and with one fault at a time.
import fs from "node:fs"
import type { ObservationByProbe, ProbeName } from "../../../diagnosis/observations.ts"
import { requestProbe } from "../../../command/admin/connect/debug-client.ts"
import * as actions from "../../../lab/actions.ts"
import { type TestLab, startTestLab } from "../../../lab/lab.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { labTest } from "../../support/lab/support.ts"
import { eventually, until } from "../../support/until.ts"

/** Use the full path, because an npm package shadows `nft` on the PATH. */
const filterProgram = "/usr/sbin/nft"
const test = labTest("bird", filterProgram)

test("each probe gives the right result in a healthy cluster and with a fault", async (t) => {
  t.timeout(240_000)
  // A take-over from the silent leader would hide the injected faults.
  const options = { speakerFlags: ["--layer2-liveness=false"] }
  const lab = await startTestLab(createLabLayout(`probe${process.pid}`, 3), { report: () => undefined }, options)
  try {
    await actions.applyConfiguration(lab)
    await actions.waitForConvergence(lab)
    const { ipv4: web, ipv6: web6 } = await actions.addDualStackService(lab, "web", "segment")
    const shop = await actions.addService(lab, "shop", "routed")
    await actions.waitForRoute(lab, `${shop}/32`, ["node-1", "node-2", "node-3"])
    const leader = await actions.waitForArpReply(lab, web)
    const [requester = "", other = ""] = ["node-1", "node-2", "node-3"].filter((name) => name !== leader)
    const macOf = (node: string) => [...lab.macs].find(([, name]) => name === node)?.[0]
    const macs = (replies: readonly { readonly mac: string }[]) => new Set(replies.map(({ mac }) => mac))

    const found = await see(lab, requester, "default/web", "answerers")
    for (const address of [web, web6]) {
      const answers = found.find((one) => one.address === address)
      t.like(answers, { interface: "eth0", byUnicast: undefined })
      t.deepEqual([...macs(answers?.byBroadcast.replies ?? [])], [macOf(leader)])
    }
    // The client's first request may precede the announcement, from which the client then learns the MAC.
    await actions.waitForArpReply(lab, web)
    await eventually(t, async (t) => {
      const clients = await see(lab, leader, "default/web", "clients")
      t.deepEqual([...new Set(clients.map(({ client }) => client))], [lab.layout.client.address])
    })
    t.like((await see(lab, requester, "default/web", "ingress"))[0], {
      outcome: "accepted",
      port: 80,
      mac: macOf(leader),
    })
    const [brought] = await see(lab, requester, "default/shop", "routers")
    t.true(brought?.outcome === "accepted" || brought?.outcome === "looped-back", JSON.stringify(brought))
    const healthy = await see(lab, requester, "default/web", "endpoints")
    t.deepEqual(
      [healthy.endpoints.length, new Set(healthy.endpoints.map(({ outcome }) => outcome))],
      [6, new Set(["accepted"])],
    )

    // Drop the leader's replies for the Service address, but not those for its own address.
    await nft(
      lab,
      "switch",
      `table bridge t {
      chain c {
        type filter hook forward priority 0
        arp operation reply arp saddr ip ${web} drop
      }
    }`,
    )
    const [lost] = await see(lab, other, "default/web", "answerers")
    t.deepEqual([lost?.byBroadcast.replies, lost?.byUnicast], [[], { requestsSent: 1, replies: [] }])
    t.deepEqual([...macs(lost?.forNodeAddress?.replies ?? [])], [macOf(leader)])
    const [withoutReply] = await see(lab, leader, "default/web", "receivedRequests")
    t.like(
      withoutReply?.probes.find(({ mac }) => mac === macOf(other)),
      { byBroadcast: 1, unicastToThisNode: 1, repliesSent: 2 },
    )
    await nft(lab, "switch", "delete table bridge t")

    // Another host has the address, too.
    await inside(lab, "client", "ip", "addr", "add", `${web}/32`, "dev", "eth0")
    const [double] = await see(lab, requester, "default/web", "answerers")
    t.is(macs(double?.byBroadcast.replies ?? []).size, 2)
    t.true(double?.byBroadcast.replies.some(({ node }) => node === undefined))
    await inside(lab, "client", "ip", "addr", "del", `${web}/32`, "dev", "eth0")

    // Proxy ARP on the router answers only requests that have a sender address.
    await inside(lab, "router", "ip", "route", "add", `${web}/32`, "dev", "wan")
    await inside(lab, "router", "sysctl", "-qw", "net.ipv4.conf.eth0.proxy_arp=1")
    const [proxied] = await see(lab, requester, "default/web", "answerers")
    // The router's reply has a random delay, so it may come first.
    const answerers = new Set(proxied?.byBroadcast.replies.map(({ node }) => node ?? "another host"))
    t.deepEqual([...answerers].sort(), ["another host", leader])
    await inside(lab, "router", "sysctl", "-qw", "net.ipv4.conf.eth0.proxy_arp=0")

    // The application refuses connections, or a firewall drops them.
    const filter = (rule: string) => `table inet t {
      chain c {
        type filter hook input priority 0
        ${rule}
      }
    }`
    await nft(lab, leader, filter("tcp dport 80 reject with tcp reset"))
    t.like((await see(lab, requester, "default/web", "ingress"))[0], { outcome: "refused" })
    const refusing = await see(lab, requester, "default/web", "endpoints")
    t.is(refusing.endpoints.find(({ node }) => node === leader)?.outcome, "refused")
    await nft(lab, leader, `flush chain inet t c; add rule inet t c tcp dport 80 drop`)
    t.like((await see(lab, requester, "default/web", "ingress"))[0], { outcome: "silent" })
    const silent = await see(lab, requester, "default/web", "endpoints")
    t.is(silent.endpoints.find(({ node }) => node === leader)?.outcome, "silent")
    await nft(lab, leader, "delete table inet t")

    // The router has no route to the Service.
    await inside(lab, "router", "ip", "route", "add", "unreachable", `${shop}/32`, "metric", "1")
    const [unrouted] = await see(lab, requester, "default/shop", "routers")
    t.like(unrouted, { outcome: "unreachable", peer: "router", unreachable: { by: lab.layout.router.address } })

    // The return route uses another interface.
    const { cidr, client } = lab.layout.subnets.wan
    const before = await see(lab, other, "default/shop", "returnPath")
    t.like(before.arriving[0], { interface: "eth0", rpFilter: 0 })
    t.true(before.arriving[0]?.sources.every(({ accepted }) => accepted))
    await inside(lab, other, "ip", "link", "add", "eth1", "type", "veth", "peer", "name", "far")
    for (const name of ["eth1", "far"]) await inside(lab, other, "ip", "link", "set", name, "up")
    await inside(lab, other, "ip", "addr", "add", "10.9.0.1/24", "dev", "eth1")
    await inside(lab, other, "ip", "route", "replace", cidr, "via", "10.9.0.2")
    await inside(lab, other, "sysctl", "-qw", "net.ipv4.conf.eth0.rp_filter=1")
    const asymmetric = await see(lab, other, "default/shop", "returnPath")
    const eth0 = asymmetric.arriving.find(({ interface: name }) => name === "eth0")
    t.like(eth0, { rpFilter: 1 })
    t.like(
      eth0?.sources.find(({ prefix }) => prefix === cidr),
      { accepted: false, returnInterface: "eth1" },
      client,
    )
    t.like((await see(lab, other, "default/shop", "interfaces")).interfaces[0], {
      name: "eth0",
      rpFilter: 1,
      arpIgnore: 1,
    })

    // The router expects a password from one node.
    t.like((await see(lab, requester, "default/shop", "sessions")).sessions[0], {
      state: "established",
      peer: "router",
    })

    const { address } = lab.layout.nodes.find(({ name }) => name === requester) ?? { address: "" }
    const configuration = `${lab.layout.directory}/bird.conf`
    const text = fs.readFileSync(configuration, "utf8")
    const closed = text.replace(`neighbor ${address} as`, `password "other";\n  neighbor ${address} as`)
    // BIRD listens for IPv6 only with such a neighbor.
    fs.writeFileSync(configuration, `${closed}${neighborByIpv6}`)
    const birdc = async (command: string) =>
      (await runProgram("birdc", ["-s", `${lab.layout.directory}/bird.ctl`, command])).out
    await birdc("configure")

    // BIRD closes the session before it sets the password on its listening socket.
    let protocols = ""
    await until(
      async () => (protocols = await birdc("show protocols")).match(/Passive/g)?.length === 2,
      () => protocols,
    )

    const session = await pollUntil(
      "waiting for the session to be lost",
      20_000,
      async () => {
        const [one] = (await see(lab, requester, "default/shop", "sessions")).sessions
        return one?.state === "established" ? undefined : one
      },
      500,
    )
    t.like(session.attempts, {
      unsigned: { observation: { outcome: "silent" } },
      fromOtherAddress: { observation: { outcome: "accepted" } },
      toClosedPort: { observation: { outcome: "refused" } },
    })
  } finally {
    await lab.stop()
  }
})

const neighborByIpv6 = `protocol bgp six {
  local as 64513;
  neighbor 2001:db8:1::fe as 64512;
  passive on;
  ipv6 { import none; export none; };
}
`

/** Runs one probe on a node. Throws if it returns an error. */
async function see<Name extends ProbeName>(
  lab: TestLab,
  node: string,
  service: string,
  name: Name,
): Promise<ObservationByProbe[Name]> {
  const { answers } = await requestProbe(getDebugSocketPath(lab.layout, node), service, [name])
  const result = answers[name]
  if (result !== undefined && "observation" in result) return result.observation
  throw new Error(`${node}, ${name}: ${JSON.stringify(result)}`)
}

async function inside(lab: TestLab, host: string, ...command: readonly string[]): Promise<void> {
  const ran = await runProgram("ip", ["netns", "exec", `troupe-${lab.layout.name}-${host}`, ...command])
  if (ran.code !== 0) throw new Error(`${command.join(" ")}: ${ran.error}`)
}

async function nft(lab: TestLab, host: string, rules: string): Promise<void> {
  const args = ["netns", "exec", `troupe-${lab.layout.name}-${host}`, filterProgram, "-f", "-"]
  const ran = await runProgram("ip", args, { input: `${rules}\n` })
  if (ran.code !== 0) throw new Error(`${rules}: ${ran.error}`)
}
