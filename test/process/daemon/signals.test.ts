import { spawn } from "node:child_process"
import path from "node:path"
import { fileURLToPath } from "node:url"
import test from "ava"
import { childEnvironment } from "../../support/child-environment.ts"
import { until } from "../../support/until.ts"
import { namespace, type ControllerFixture, stage } from "../../support/controller/processes.ts"

const program = fileURLToPath(new URL("../../../bin/troupe.mjs", import.meta.url))
let at: ControllerFixture
test.before(async () => {
  at = await stage()
})
test.after.always(() => at.close())

interface Lease {
  readonly spec: { readonly holderIdentity?: string }
}
const holder = () =>
  (at.api.objects.get("coordination.k8s.io/v1", "Lease", "troupe-controller", namespace) as Lease | undefined)?.spec
    .holderIdentity

test.serial("a controller stops gracefully on two signals to its process group", async (t) => {
  const flags = [`--namespace=${namespace}`, `--kubeconfig=${at.kubeconfig()}`, "--webhook-mode=disabled"]
  const ports = ["--port=0", "--health-probe-port=0", `--debug-socket=${path.join(at.directory, "group.sock")}`]
  const child = spawn(process.execPath, [program, "controller", ...flags, ...ports], {
    // Use a separate process group, as a shell or systemd does.
    detached: true,
    stdio: ["ignore", "pipe", "inherit"],
    env: childEnvironment,
  })
  t.teardown(() => child.kill("SIGKILL"))
  const group = -(child.pid ?? 0)
  child.stdout.on("data", (data) => {
    // The controller cannot have released its Lease yet, because the API server runs in this process, which is busy here.
    if (String(data).includes("starting shutdown")) process.kill(group, "SIGTERM")
  })
  const ended = new Promise((resolve) => child.on("close", (code, signal) => resolve(code ?? signal)))
  await until(() => (holder() ?? "") !== "")
  process.kill(group, "SIGTERM")
  t.is(await ended, 0)
  t.is(holder() ?? "", "", "the next controller need not wait for the Lease to run out")
})
