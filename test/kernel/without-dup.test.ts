// Connection draining under a kernel that lacks nft_dup, as that of Talos does.
import fs from "node:fs"
import test from "ava"
import { addDualStackService, waitForConvergence } from "../../lab/actions.ts"
import { moveWithConnections } from "../../lab/draining.ts"
import { startTestLab } from "../../lab/lab.ts"
import { createLabLayout } from "../../lab/layout.ts"
import { buildLayer2Pool } from "../../lab/objects.ts"
import { runProgram } from "../../lab/run.ts"
import { shell } from "./wiring.ts"

const modules = ["nft_dup_ipv4", "nft_dup_ipv6"]
const autoloader = "/proc/sys/kernel/modprobe"
const modprobe = (...args: string[]) => runProgram("modprobe", [...args, ...modules], { timeoutMs: 60_000 })

test("without nft_dup, connections survive a move in both families", async (t) => {
  // The kernel is the guest's. The script loads all other modules as usual.
  t.is(fs.readFileSync("/proc/sys/kernel/hostname", "utf8"), "guest\n", "run this with npm run test:kernel")
  const before = fs.readFileSync(autoloader)
  fs.writeFileSync("/run/modprobe", '#!/bin/sh\ncase "$*" in *-dup) exit 1; esac\nexec /sbin/modprobe "$@"\n', {
    mode: 0o755,
  })
  fs.writeFileSync(autoloader, "/run/modprobe")
  t.teardown(() => fs.writeFileSync(autoloader, before))
  t.like(await modprobe("--remove"), { code: 0 })
  t.teardown(() => modprobe("--all"))

  const layout = createLabLayout("tee", 3)
  const lab = await startTestLab(layout, { report: () => {} }, { speakerFlags: ["--connection-draining=auto"] })
  t.teardown(() => lab.stop())
  await waitForConvergence(lab)
  for (const object of buildLayer2Pool("web", ["192.0.2.200/32", "2001:db8:1::200/128"])) await lab.kube.apply(object)
  const { ipv4, ipv6 } = await addDualStackService(lab, "web", "web")

  for (const ip of [ipv4, ipv6]) t.like(await moveWithConnections(lab, ip), { broken: 0 }, ip)
  t.notRegex(fs.readFileSync("/proc/modules", "utf8"), /^nft_dup_ipv/m)
  for (const node of layout.nodes)
    t.regex(await shell(node, "nft list ruleset"), /chain to-192\.0\.2\..*chain to-2001-db8-/s, node.name)
})
