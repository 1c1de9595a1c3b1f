import { execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import { childEnvironment } from "../../support/child-environment.ts"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { until } from "../../support/until.ts"

const test = requires(namespaces, "unshare", "nsenter")

/** No API server listens there. */
const kubeconfig = {
  "current-context": "c",
  contexts: [{ name: "c", context: { cluster: "c", user: "u" } }],
  clusters: [{ name: "c", cluster: { server: "https://127.0.0.1:1" } }],
  users: [{ name: "u", user: { token: "none" } }],
}

test("a speaker exits if its node loses the gossip address after the start, before gossip has bound it", async (t) => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-bind-"))
  t.teardown(() => fs.rmSync(directory, { recursive: true }))
  fs.writeFileSync(`${directory}/kubeconfig`, JSON.stringify(kubeconfig))

  const script = `ip link set lo up; ip address add 192.0.2.13/32 dev lo
exec "$0" command/cli/main.ts speaker --kubeconfig="$1/kubeconfig" --namespace=lb --node-name=a --pod-name=a --port=0 \
  --debug-socket= --ml-bindaddr=192.0.2.13 --ml-labels=a=b --ml-secret-key-path="$1"`
  const speaker = spawn("unshare", ["--net", "sh", "-ec", script, process.execPath, directory], {
    env: childEnvironment,
  })
  t.teardown(() => speaker.kill("SIGKILL"))
  const closed = once(speaker, "close")
  let log = ""
  speaker.stdout.on("data", (bytes: Buffer) => (log += bytes.toString()))
  await until(
    () => log.includes("secretkey"),
    () => log,
  )

  execFileSync("nsenter", [`--target=${speaker.pid}`, "--net", "ip", "address", "del", "192.0.2.13/32", "dev", "lo"])
  fs.writeFileSync(`${directory}/secretkey`, "a".repeat(22))
  await until(
    () => speaker.exitCode !== null,
    () => log,
  )
  t.deepEqual(await closed, [1, null])
  t.regex(log, /--ml-bindaddr 192\.0\.2\.13: this node has no such IP address/)
})
