import fs from "node:fs"
import path from "node:path"
import test, { type ExecutionContext } from "ava"
import { UserError } from "../../../../common/user-error.ts"
import { type ClusterOptions, selectCluster } from "../../../../command/admin/connect/cluster.ts"
import { withDaemons } from "../../../../command/admin/connect/daemons.ts"
import { lockLab, unlockLab } from "../../../../lab/lock.ts"
import { createLabLayout } from "../../../../lab/layout.ts"
import { temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"
import { runDrainCommand } from "../../../../command/cli/commands/drain.ts"

process.env["TROUPE_LAB_ROOT"] = temporaryDirectory()
process.env["HOME"] = "/nowhere"
delete process.env["KUBECONFIG"]

/** Fakes a lab as other programs see it: its directory, and a process with its name. */
async function fakeLab(t: ExecutionContext, name: string): Promise<string> {
  const lab = createLabLayout(name, 2)
  await lockLab(lab)
  t.teardown(() => unlockLab(lab))
  for (const file of ["controller.debug.sock", "node-1.debug.sock", "node-2.debug.sock", "kubeconfig", "api.sock"])
    fs.writeFileSync(`${lab.directory}/${file}`, "")
  return lab.directory
}

const refused = async (run: Promise<unknown>): Promise<string> =>
  run.then(
    () => "not refused",
    (thrown: unknown) => (thrown instanceof UserError ? thrown.message : String(thrown)),
  )

test.serial("another context is never replaced by the lab whose kubeconfig is in use", async (t) => {
  t.teardown(() => delete process.env["KUBECONFIG"])
  const write = async (lab: string, current: string) => {
    const kubeconfig = `${await fakeLab(t, lab)}/kubeconfig`
    process.env["KUBECONFIG"] = kubeconfig
    const contexts = ["lab", "staging"].map((name) => ({ name, context: { cluster: "c", user: "u" } }))
    const clusters = [{ name: "c", cluster: { server: "http://127.0.0.1:1" } }]
    fs.writeFileSync(
      kubeconfig,
      JSON.stringify({ "current-context": current, contexts, clusters, users: [{ name: "u", user: {} }] }),
    )
  }
  const drain = (options: ClusterOptions) =>
    refused(runDrainCommand("node-2", { ...options, output: "text", timeout: "1s" }))
  await write("first", "lab")
  t.regex(await drain({}), /node-2\.debug\.sock/)
  t.regex(await drain({ context: "production" }), /no context "production"/)
  t.regex(await drain({ context: "staging" }), /of staging/)
  t.is(await drain({ context: "" }), "--context needs a value.")
  await write("mine", "staging")
  t.regex(await drain({}), /of staging/)
  t.like(await selectCluster({ lab: "mine" }), { lab: "mine", context: "lab" })
})

test.serial("a lab is named by --lab or by its kubeconfig, its speakers by their node", async (t) => {
  const [one, two] = [`reach-a${process.pid}`, `reach-b${process.pid}`]
  const directories = [await fakeLab(t, one), await fakeLab(t, two)]
  const names = (options: Parameters<typeof withDaemons>[0]) =>
    withDaemons(options, async ({ lab, daemons }) => [lab, ...daemons.map(({ at }) => at)])
  t.deepEqual(await names({ lab: two, node: "node-2" }), [two, `${directories[1]}/node-2.debug.sock`])
  t.deepEqual(await names({ kubeconfig: `${directories[0]}/kubeconfig`, node: "node-2" }), [
    one,
    `${directories[0]}/node-2.debug.sock`,
  ])
  process.env["KUBECONFIG"] = `${directories[1]}/kubeconfig`
  t.teardown(() => delete process.env["KUBECONFIG"])
  t.is((await selectCluster({})).lab, two)
  t.is((await selectCluster({ lab: one })).lab, one)
  t.is(
    await refused(names({ lab: one, node: "node-9" })),
    `No speaker found on node node-9 in lab ${one}. Available: node-1, node-2.`,
  )
  // A real cluster on this machine has the same directories, but no sockets.
  fs.rmSync(`${directories[1]}/api.sock`)
  t.deepEqual(await selectCluster({ lab: two }), { kubeconfig: `${directories[1]}/kubeconfig` })
  t.deepEqual(await selectCluster({}), { kubeconfig: `${directories[1]}/kubeconfig` })
  t.regex(await refused(selectCluster({ lab: "none-such" })), /^--lab none-such: lab not found. /)
  t.regex(await refused(selectCluster({ lab: one, context: "x" })), /cannot be combined/)

  // With two labs and no selection, the command must refuse.
  delete process.env["KUBECONFIG"]
  t.regex(
    await refused(names({ node: "node-2" })),
    new RegExp(`^Several test labs .* are running. Select one with --lab: .*${one}.*${two}`),
  )
})

test.serial("a health port is named by its host and port, also by an IPv6 address", async (t) => {
  const at = (address: string) => withDaemons({ address }, async ({ daemons: [one] }) => one?.at)
  t.like(await at("192.0.2.1:17472"), { host: "192.0.2.1", port: 17472 })
  t.like(await at(":17472"), { host: "127.0.0.1", port: 17472 })
  t.like(await at("[2001:db8::1]:17472"), { host: "2001:db8::1", port: 17472 })
  t.like(await at("2001:db8::1:17472"), { host: "2001:db8::1", port: 17472 })
  for (const wrong of ["192.0.2.1", "192.0.2.1:0", "192.0.2.1:99999"])
    t.is(await refused(at(wrong)), `--address ${wrong}: expected HOST:PORT`)
})

test.serial("outside a Pod, a missing kubeconfig is named, and no local speaker is assumed", async (t) => {
  t.regex(await refused(withDaemons({}, async () => undefined)), /^No kubeconfig found\./)
})

test.serial("a kubeconfig that belongs to no lab names a cluster", async (t) => {
  const file = path.join(temporaryDirectory(), "kubeconfig")
  t.deepEqual(await selectCluster({ kubeconfig: file, context: "prod" }), {
    kubeconfig: file,
    context: "prod",
  })
  t.regex(await refused(withDaemons({ socket: "/x", node: "a" }, async () => undefined)), /cannot be combined/)
})
