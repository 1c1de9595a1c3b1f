// Follows docs/guides/second-network.md on a cluster of two nodes, behind a router that drops replies from the wrong network.
import assert from "node:assert/strict"
import fs from "node:fs"
import { pollUntil } from "../../../lab/wait.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"
import { buildDemoDeployment } from "../../dev-cluster/troupe.ts"
import { readBlocks } from "../../support/docs.ts"
import { holdConnections } from "./client.ts"
import type { Reader } from "./reader.ts"

export async function checkSecondNetwork({ cluster, directory, type, succeeds, checkOthers }: Reader): Promise<void> {
  const { nodes, router, client, subnets } = cluster.layout
  const blocks = Object.groupBy(readBlocks("guides/second-network.md"), ({ language }) => language)
  const [address, filter, routes, apply, curl, unnumbered, ...unused] = blocks["sh"]?.map(({ text }) => text) ?? []
  assert.ok(address && filter && routes && apply && curl && unnumbered && unused.length === 0)
  async function runOnNodes(script: string): Promise<void> {
    for (const [i, node] of nodes.entries())
      await runShellOnHost(node, `set -e\n${script.replace("10.20.0.11", `10.20.0.${11 + i}`)}`)
  }
  const expectAnswer = (when: string) =>
    pollUntil(`waiting for an answer ${when}`, 90_000, () => succeeds(client, curl), 500)
  const expectSilence = async (when: string) => assert.ok(!(await succeeds(client, curl)), `an answer ${when}`)
  const patch = (object: string, spec: object) =>
    type(`kubectl patch ${object} --type=merge -p '${JSON.stringify({ spec })}'`)
  async function expectAnnouncer(name: string): Promise<void> {
    const mac = (await cluster.inNode(name, "ip", ["-br", "link", "show", "eth1"])).out.match(/(\w\w:){5}\w\w/)?.[0]
    const resolve = `arping -c 1 -I eth1 10.20.0.240 | grep ${mac} && ip neighbor flush dev eth1`
    await pollUntil(`waiting for ${name} to announce`, 90_000, () => succeeds(router, resolve), 500)
  }
  /** The only Pod is on one node, so the other node forwards through the tunnel. */
  async function expectAnswers(when: string): Promise<void> {
    for (const { name } of nodes) {
      await patch("-n metallb-system l2advertisement/dmz", {
        nodeSelectors: [{ matchLabels: { "kubernetes.io/hostname": name } }],
      })
      await expectAnnouncer(name)
      await expectAnswer(`through ${name} ${when}`)
    }
    await patch("-n metallb-system l2advertisement/dmz", { nodeSelectors: null })
    await checkOthers()
  }

  /** The node without the Pod announces, and loses the cable of `eth0`: first for a moment, and then until it is replaced. */
  async function pullCable(): Promise<void> {
    const podNode = await type("kubectl get pods -l app=shop -o jsonpath={.items[0].spec.nodeName}")
    const name = nodes.find((node) => node.name !== podNode)?.name ?? ""
    const preference = { matchLabels: { "kubernetes.io/hostname": name } }
    await patch("-n metallb-system l2advertisement/dmz", { preferredNodeSelectors: [{ weight: 1, preference }] })
    await expectAnnouncer(name)
    await expectAnswer("before the cable is pulled")

    const cable = (state: string) => `ip link set ${name} ${state}`
    const flap = () => runShellOnHost(cluster.layout.switch, `${cable("down")}; sleep 0.5; ${cable("up")}; sleep 10`)
    const [held] = await holdConnections(cluster, "a loose cable", ["10.20.0.240"], flap)
    assert.equal(held?.broken, 0)

    await runShellOnHost(cluster.layout.switch, cable("down"))
    const pulledMs = performance.now()
    await expectAnnouncer(podNode)
    console.log(`${podNode} answers ${Math.round(performance.now() - pulledMs)} ms after the cable was pulled`)
    await expectAnswer("while the cable is out")
    await runShellOnHost(cluster.layout.switch, cable("up"))
    await expectAnnouncer(name)
    await expectAnswer("after the cable has returned")
    await patch("-n metallb-system l2advertisement/dmz", { preferredNodeSelectors: null })
  }

  await runShellOnHost(router, "ip link add eth1 up type bridge && ip address add 10.20.0.1/24 dev eth1")
  for (const { name, namespace } of nodes)
    await runShellOnHost(router, `ip link add ${name} up master eth1 type veth peer name eth1 netns ${namespace}`)
  const antiSpoofing = "type filter hook forward priority 0; iifname eth0 ip saddr 10.20.0.0/24 drop"
  await runShellOnHost(router, `nft 'table ip guard { chain forward { ${antiSpoofing}; }; }'`)
  await runShellOnHost(client, `ip route add 10.20.0.0/24 via ${subnets.wan.router}`)
  await runOnNodes("sysctl -w net.ipv4.conf.all.rp_filter=1")
  await cluster.apply([buildDemoDeployment(1, { name: "shop" })])

  await runOnNodes(address + filter + routes)
  fs.writeFileSync(`${directory}/dmz.yaml`, blocks["yaml"]?.[0]?.text ?? "")
  await type(apply)
  await expectAnswers("after all steps")
  await runShellOnHost(router, curl)
  await type(`kubectl exec deployment/hello -- /bin/node -e 'fetch("http://10.20.0.240/").then(() => process.exit())'`)
  await type("troupe diagnose shop --wait --timeout 60s")
  await pullCable()

  await runOnNodes("sysctl -w net.ipv4.conf.eth1.rp_filter=1")
  await expectSilence("without step 2")
  await runOnNodes(`${filter}ip rule del priority 1000; ip rule add from 10.20.0.0/24 table 20 priority 1000`)
  await expectSilence("with a rule for the source")

  await runOnNodes(
    "ip rule del priority 1000; ip route flush table 20; nft delete table second_network; ip -4 address flush eth1",
  )
  await runOnNodes(unnumbered + routes)
  await expectAnswers("without an address")
  await runOnNodes(filter)
  await expectSilence("in loose mode without an address")

  await runOnNodes(address)
  await patch("service/shop", { externalTrafficPolicy: "Local" })
  const isLocal = "iptables-save -t nat | grep KUBE-SVL"
  const hasRule = async () => (await Promise.all(nodes.map((node) => succeeds(node, isLocal)))).includes(true)
  await pollUntil("waiting for kube-proxy", 60_000, hasRule, 500)
  await expectAnswer("with the policy Local")
  await checkOthers()

  // Only the node of its Pod can announce this Service now, so later checks could not drain that node.
  await type("kubectl delete service shop")
}
