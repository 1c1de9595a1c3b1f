// Connection draining beside IPVS, which each node has set up as kube-proxy does.
import test from "ava"
import { fetchSpeakerStatus } from "../../command/admin/connect/debug-client.ts"
import { getDebugSocketPath } from "../../command/admin/connect/local-labs.ts"
import { addDualStackService, waitForConvergence } from "../../lab/actions.ts"
import { moveWithConnections } from "../../lab/draining.ts"
import { startTestLab } from "../../lab/lab.ts"
import { createLabLayout } from "../../lab/layout.ts"
import { setSysctls } from "../../lab/network.ts"
import { buildLayer2Pool } from "../../lab/objects.ts"
import { shell } from "./wiring.ts"

test("with IPVS, connections survive a move in both families", async (t) => {
  const layout = createLabLayout("ipvs", 2)
  const lab = await startTestLab(layout, { report: () => {} }, { speakerFlags: ["--connection-draining=auto"] })
  t.teardown(() => lab.stop())
  await waitForConvergence(lab)
  for (const object of buildLayer2Pool("web", ["192.0.2.200/32", "2001:db8:1::200/128"])) await lab.kube.apply(object)
  const { ipv4, ipv6 } = await addDualStackService(lab, "web", "web")

  for (const node of layout.nodes) {
    await shell(
      node,
      `ip link add kube-ipvs0 type dummy; for ip in ${ipv4} ${ipv6}; do ip addr add $ip dev kube-ipvs0; done`,
    )
    for (const [service, pod] of [
      [ipv4, node.address],
      [`[${ipv6}]`, `[${node.address6}]`],
    ])
      await shell(node, `ipvsadm -A -t ${service}:80 -s rr; ipvsadm -a -t ${service}:80 -r ${pod}:80 -m`)
    await setSysctls(node, { "net.ipv4.vs.conntrack": 1, "net.ipv4.conf.all.arp_announce": 2 })
  }

  for (const ip of [ipv4, ipv6]) t.like(await moveWithConnections(lab, ip), { broken: 0 }, ip)
  const tables = await Promise.all(layout.nodes.map((node) => shell(node, "ipvsadm -Lnc")))
  for (const ip of [`${ipv4}:80`, `[${ipv6}]:80`]) t.true(tables.join().includes(ip), `IPVS has served ${ip}`)
  const statuses = await Promise.all(
    layout.nodes.map(({ name }) => fetchSpeakerStatus(getDebugSocketPath(layout, name))),
  )
  const links = statuses.flatMap((status) => status?.draining?.links ?? [])
  t.deepEqual(
    links.map(({ problem }) => problem),
    [undefined, undefined, undefined, undefined],
  )
  t.deepEqual(
    new Set(links.flatMap(({ family, packets }) => (packets?.passed ? family : []))),
    new Set(["ipv4", "ipv6"]),
  )
})
