import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import * as actions from "../../../lab/actions.ts"
import { startTestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { unpacked } from "../../support/cli/unpack.ts"
import { labTest, troupe } from "../../support/lab/support.ts"
import { until } from "../../support/until.ts"

const test = labTest("bird", "birdc")

test("a lab's archive has the daemons' status, their logs, and the host's state", async (t) => {
  t.timeout(240_000)
  const name = `collect${process.pid}`
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-collect-"))
  t.teardown(() => fs.rmSync(directory, { recursive: true }))
  const lab = await startTestLab(createLabLayout(name, 1), { report: (line) => t.log(line) })
  try {
    await actions.applyConfiguration(lab)
    const web = await actions.addService(lab, "web")
    t.is(await actions.waitForArpReply(lab, web), "node-1")
    // The speaker answers before it writes its status, and the archive has no file for an empty list.
    const statuses = `/apis/metallb.io/v1beta1/namespaces/${systemNamespace}/servicel2statuses`
    await until(async () => (await lab.kube.list(statuses)).length > 0, "a ServiceL2Status")

    const file = path.join(directory, "lab.tar.gz")
    const { code, out } = await troupe(["collect", "--lab", name, "--out", file, "--local"]).ended
    t.is(code, 0, out)
    const files = await unpacked(fs.readFileSync(file))
    const status = JSON.parse(files.get("daemons/node-1/status.json") ?? "") as SpeakerStatus
    t.true(status.services.some(({ key, layer2 }) => key === "default/web" && layer2.announced))

    const metrics = files.get("daemons/node-1/metrics.txt") ?? ""
    for (const line of [
      `metallb_speaker_announced{service="default/web",protocol="layer2",node="node-1",ip="${web}"} 1`,
      'workqueue_depth{name="service",controller="service",priority=""} 0',
      'controller_runtime_reconcile_total{controller="servicel2status",result="error"} 0',
    ])
      t.true(metrics.includes(`${line}\n`), line)
    t.regex(metrics, /^controller_runtime_reconcile_total\{controller="service",result="success"\} [1-9]/m)
    t.regex(metrics, /^controller_runtime_reconcile_total\{controller="bgppeer",result="success"\} [1-9]/m)

    t.true(files.get("daemons/controller/actors.json")?.includes("/controller/allocator/services/default/web"))
    t.regex(files.get("pods/node-1.log") ?? "", /"msg":"service has IP, announcing"/)
    t.regex(files.get("explain/default/web.txt") ?? "", /^Layer 2 announcer: node-1$/m)
    t.true(files.has("objects/servicel2statuses.yaml"))
    t.regex(files.get("local/addresses.json") ?? "", /"ifname": ?"lo"/)
    t.regex(files.get("local/neighbors.json") ?? "", /^\[/)
  } finally {
    await lab.stop()
  }
})
