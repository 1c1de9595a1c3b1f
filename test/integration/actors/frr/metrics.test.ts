import { execFile, execFileSync, spawn } from "node:child_process"
import { writeFileSync } from "node:fs"
import path from "node:path"
import { promisify } from "node:util"
import { startEmbeddedApi } from "../../../../lab/api-server/index.ts"
import { kubeconfig, temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"
import { frrSidecar } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { until } from "../../../support/until.ts"
import { frrAndRouter } from "../../../support/frr/network.ts"

const test = requires(frrSidecar)
const main = path.resolve(import.meta.dirname, "../../../../command/cli/main.ts")

test("troupe frr-metrics serves FRR's counters under MetalLB's names to authorized clients", async (t) => {
  t.timeout(180_000)
  const site = await frrAndRouter((end) => t.teardown(end))
  const commands = [
    "configure terminal",
    "router bgp 64512",
    "no bgp ebgp-requires-policy",
    "neighbor 192.0.2.254 remote-as 64600",
    "neighbor 192.0.2.254 bfd",
    "neighbor lan interface remote-as external",
    "neighbor 192.0.2.99 remote-as 64601",
  ]
  const places = ["--vty_socket", site.frrDirectory, "--config_dir", site.frrDirectory]
  execFileSync("vtysh", [...places, ...commands.flatMap((command) => ["-c", command])])

  const server = await startEmbeddedApi({ listen: [{}], definitions: [] })
  t.teardown(() => server.close())
  const file = path.join(temporaryDirectory(), "config")
  writeFileSync(file, kubeconfig(server.url))
  const options = ["--metrics-port", "0", "--frr-directory", site.frrDirectory, "--kubeconfig", file]
  const exporter = spawn(process.execPath, [main, "frr-metrics", ...options], { stdio: ["ignore", "pipe", "inherit"] })
  t.teardown(() => void exporter.kill())
  let output = ""
  exporter.stdout.on("data", (data: Buffer) => {
    output += data.toString()
  })
  const port = () => /"port":(\d+)/.exec(output)?.[1]
  await until(() => port() !== undefined, "the port is open")
  const get = async (at: string, ...args: readonly string[]): Promise<string> => {
    const url = `https://127.0.0.1:${port()}${at}`
    return (await promisify(execFile)("curl", ["--silent", "--insecure", ...args, url])).stdout
  }

  let metrics = ""
  const value = (name: string, peer: string) =>
    new RegExp(`^${name}{peer="${peer.replaceAll(".", "\\.")}",vrf="default"} (\\S+)$`, "m").exec(metrics)?.[1]
  await until(
    async () => {
      metrics = await get("/metrics", "--header", "Authorization: Bearer any-token")
      const sent = Number(value("metallb_bfd_control_packet_output", "192.0.2.254"))
      return value("metallb_bgp_session_up", "192.0.2.254:179") === "1" && sent > 0
    },
    () => `the session is up, and BFD monitors the router: ${metrics}`,
  )
  for (const name of ["opens_sent", "opens_received", "keepalives_sent", "total_received"])
    t.true(Number(value(`metallb_bgp_${name}`, "192.0.2.254:179")) > 0, name)
  t.is(value("metallb_bgp_announced_prefixes_total", "192.0.2.254:179"), "0")
  // One unreachable neighbor and one unnumbered neighbor.
  t.deepEqual(
    ["192.0.2.99:179", "lan:179"].map((peer) => value("metallb_bgp_session_up", peer)),
    ["0", "0"],
  )
  t.is(value("metallb_bfd_session_up", "192.0.2.254"), "0", "BIRD has no BFD here")

  t.regex(await get("/metrics"), /^Unauthorized/)
  t.is(await get("/livez"), "not running: watchfrr\n")
  exporter.kill("SIGTERM")
  await until(() => exporter.exitCode === 0, "it ends")
})
