import { execFileSync } from "node:child_process"
import fs from "node:fs"
import { createLabLayout, listLabHosts } from "../../../lab/layout.ts"
import { connectHosts, removeNetwork } from "../../../lab/network.ts"
import { addNamespace } from "../../support/add-namespace.ts"
import { temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"

const run = (...[program = "", ...args]: readonly string[]) => execFileSync(program, args, { encoding: "utf8" }).trim()

requires(namespaces, "nsenter")("a new namespace does not keep the IPv4 settings of Ubuntu and Docker", async (t) => {
  // The machine's own settings must not change, so a wrapper gives them to each new namespace.
  const [directory, ip] = [temporaryDirectory(), run("sh", "-c", "command -v ip")]
  const inherited = "net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=2 net.ipv4.conf.default.rp_filter=2"
  const wrapper = `#!/bin/sh
[ "$1 $2" = "netns add" ] || exec ${ip} "$@"
${ip} "$@" && exec nsenter --net="/run/netns/$3" sysctl -qw ${inherited}`
  fs.writeFileSync(`${directory}/ip`, wrapper, { mode: 0o755 })
  process.env["PATH"] = `${directory}:${process.env["PATH"]}`
  const [lab, single] = [createLabLayout(`sysctls${process.pid}`, 1), `troupe-sysctls${process.pid}`]
  await connectHosts(lab, listLabHosts(lab))
  t.teardown(() => removeNetwork(lab))
  addNamespace(single)
  t.teardown(() => run("ip", "netns", "delete", single))
  const keys = inherited.split(" ").map((setting) => setting.replace(/=.*/, ""))
  for (const name of [lab.client.namespace, single])
    t.is(run("ip", "netns", "exec", name, "sysctl", "-n", ...keys), "0\n0\n0", name)
})

requires()("no other file creates a named namespace", (t) => {
  const sources = fs.globSync("{command,lab,test}/**/*.ts").filter((file) => !file.endsWith("sysctls.test.ts"))
  t.deepEqual(sources.filter((file) => /netns\W{1,5}add\b/.test(fs.readFileSync(file, "utf8"))).sort(), [
    "lab/network.ts",
    "lab/privileges.ts",
    "test/support/add-namespace.ts",
  ])
})
