// Filters of tc drop the heartbeats on each node's card, in both directions, as Cilium's host firewall does.
import { fetchSpeakerStatus } from "../../../command/admin/connect/debug-client.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"
import * as actions from "../../../lab/actions.ts"
import { startTestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { eventually, until } from "../../support/until.ts"

const test = requires(namespaces, "tc")
const dropHeartbeats = ["ingress", "egress"].map(
  (way) => `tc filter add dev eth0 ${way} protocol 0x88b5 bpf da bytecode '1,6 0 0 2'`,
)

test("with --heartbeats-bypass-tc, heartbeats pass a firewall in tc", async (t) => {
  t.timeout(180_000)
  const layout = createLabLayout(`tc${process.pid}`, 2)
  const lab = await startTestLab(layout, { report: () => undefined }, { speakerFlags: ["--heartbeats-bypass-tc"] })
  t.teardown(() => lab.stop())
  for (const node of layout.nodes)
    await runShellOnHost(node, ["tc qdisc add dev eth0 clsact", ...dropHeartbeats].join(" && "))
  await actions.applyConfiguration(lab)
  const { ipv4 } = await actions.addDualStackService(lab, "web")
  const leader = await actions.waitForArpReply(lab, ipv4)
  const standby = layout.nodes.find(({ name }) => name !== leader)?.name ?? ""

  async function readReport() {
    const { liveness } = (await fetchSpeakerStatus(getDebugSocketPath(layout, standby))) ?? {}
    return liveness?.state === "on" ? liveness.report : undefined
  }

  // The first report may be older than the filters. The further pings outlast the detection time.
  const { counts } = await until(readReport)
  await until(async () => ((await readReport())?.counts.probesSent ?? 0) > counts.probesSent + 40)
  await eventually(t, async (t) =>
    t.like((await readReport())?.heartbeats, { eth0: { responsive: [leader], unresponsive: [] } }),
  )
})
