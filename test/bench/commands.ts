// Times the commands and the dashboard in large clusters of several shapes, in turns with `kubectl get` of the same objects. Needs root, etcd, GNU time and script.
//
//   node test/bench/commands.ts [--shapes bgp,layer2] [--services 50,500,5000] [--only status,plan] [--runs 5]
//
// There are three nodes for each 50 Services. The API server is real, and the daemons are stand-ins.
import { spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import path from "node:path"
import { getProgramPath } from "../dev-cluster/programs/build.ts"
import { bundledTroupe } from "../support/bundled/program.ts"
import { buildLargeCluster, shapes } from "../support/cli/large-cluster.ts"
import { peer, pool } from "../support/cli/small-cluster.ts"
import { describeMachine, median, printTable } from "./bgp/statistics.ts"
import { startLargeCluster } from "./commands/cluster.ts"
import { measureDashboard, type Sample } from "./commands/dashboard.ts"
import { parseBenchOptions } from "./support/arguments.ts"

const commands = {
  status: "status",
  plan: "plan -f /run/pool.json",
  "plan-peer": "plan -f /run/peer.json",
  explain: "explain service team-0/app-0",
  diagnose: "diagnose --no-probe team-0/app-0",
  "plan-ranges": "plan -f /run/ranges.json",
  "config-check": "config check -f /run/ranges.json",
  "status-bgp": "status bgp",
  "status-layer2": "status layer2",
  "diagnose-all": "diagnose --no-probe -A",
  history: "history",
  "history-service": "history team-0/app-0",
  get: "get services -A",
  "get-pools": "get pools",
  "get-nodes": "get nodes",
  "get-peers": "get peers",
  "explain-node": "explain node node-1",
  addresses: "addresses export",
  "addresses-import": "addresses import -f /run/addresses.txt",
  "config-cluster": "config check",
  top: "top",
  actors: "actors",
  version: "version",
  "drain-status": "drain --status",
  drain: "drain node-1 --wait",
  undrain: "undrain node-1 --wait",
  capture: "capture team-0/app-0 --seconds 1 -w /run/capture.pcapng",
  cleanup: "cleanup",
  check: "check",
  collect: "collect --out /run/archive.tar.gz",
}
const options = parseBenchOptions({
  shapes: Object.keys(shapes),
  services: [50, 500, 5000],
  only: [...Object.keys(commands), "dashboard"],
  runs: 5,
  isolated: false,
})
if (!options.isolated) {
  const script = ["sh", "-c", 'mount -t tmpfs none /run && ip link set lo up && exec "$@" --isolated', "sh"]
  process.exit(spawnSync("unshare", ["--net", "--mount", ...script, ...process.argv], { stdio: "inherit" }).status ?? 1)
}

/** Gives `top` a terminal, and quits it at the first screen that shows a Service. */
function spawnTop(timed: readonly string[], env: NodeJS.ProcessEnv) {
  const child = spawn("script", ["--quiet", "--return", "--command", `exec time ${timed.join(" ")}`, "/dev/null"], {
    env,
  })
  child.stdout.on("data", (screen: Buffer) => screen.includes("app-") && child.stdin.writable && child.stdin.end("q"))
  return child
}

async function measure(command: readonly string[], env: NodeJS.ProcessEnv): Promise<Sample> {
  const timed = ["--output=/run/time", "--format=%U,%S,%M", ...command]
  const child =
    command.at(-1) === "top" ? spawnTop(timed, env) : spawn("time", timed, { env, stdio: ["ignore", "ignore", "pipe"] })
  const [errors] = await Promise.all([child.stderr.toArray(), once(child, "close")])
  if (/^troupe: |Error/m.test(errors.join(""))) throw new Error(`${command.join(" ")}: ${errors.join("")}`)
  const line = fs.readFileSync("/run/time", "utf8").trim().split("\n").at(-1) ?? ""
  const [user = 0, system = 0, peakKib = 0] = line.split(",").map(Number)
  return { cpuSeconds: user + system, peakMib: peakKib / 1024, code: child.exitCode }
}

// As in the npm package, the launcher starts the bundle.
const project = path.resolve(import.meta.dirname, "../..")
await bundledTroupe("Troupe", project, "/run/bundle")
fs.cpSync(`${project}/bin`, "/run/bundle/bin", { recursive: true })
const troupe = [process.execPath, "/run/bundle/bin/troupe.mjs"]

const ranges = Array.from({ length: 100_000 }, (_, i) => `100.${64 + (i >> 15)}.${(i >> 7) & 255}.${2 * (i & 127)}/32`)
fs.writeFileSync("/run/ranges.json", JSON.stringify(pool("new", ranges)))
fs.writeFileSync("/run/pool.json", JSON.stringify(pool("new", ["192.0.2.0/24"])))
fs.writeFileSync("/run/peer.json", JSON.stringify(peer("new", { nodeSelectors: [{ matchLabels: { rack: "0" } }] })))
const programs = [
  ["kubectl", [await getProgramPath("kubectl"), ..."get svc,endpointslices,nodes -A -o yaml".split(" ")]] as const,
  ...Object.entries(commands)
    .filter(([name]) => options.only.includes(name))
    .map(([name, words]) => [name, [...troupe, ...words.split(" ")]] as const),
]

for (const [name, shape] of Object.entries(shapes).filter(([one]) => options.shapes.includes(one)))
  for (const services of options.services) {
    const nodes = Math.ceil((3 * services) / 50)
    const cluster = await startLargeCluster(buildLargeCluster(shape, services, nodes))
    const env = { PATH: process.env["PATH"], HOME: "/run", KUBECONFIG: cluster.kubeconfig }
    const backup = Array.from({ length: services }, (_, i) => `old/app-${i} 172.16.${i >> 7}.${1 + (i & 127)}\n`)
    fs.writeFileSync("/run/addresses.txt", backup.join(""))
    const samples = new Map<string, readonly Sample[]>()
    const record = (row: string, sample: Sample) => samples.set(row, [...(samples.get(row) ?? []), sample])
    try {
      for (let run = 0; run < options.runs; run++) {
        for (const [row, command] of programs) record(row, await measure(command, env))
        if (options.only.includes("dashboard")) for (const step of await measureDashboard(troupe, env)) record(...step)
      }
    } finally {
      await cluster.stop()
    }

    const format = (row: string, field: "cpuSeconds" | "peakMib", digits: number) => {
      const [own = 0, baseline = 0] = [row, "kubectl"].map((one) =>
        median(samples.get(one)?.map((sample) => sample[field]) ?? []),
      )
      return [own.toFixed(digits), (own / baseline).toFixed(2)]
    }
    console.log(`\n${name}, ${services} Services, ${nodes} nodes; ${describeMachine()}; medians of ${options.runs}`)
    printTable(
      ["", "CPU s", "ratio", "peak MiB", "ratio", "result"],
      [...samples].map(([row, [first]]) => [
        row,
        ...format(row, "cpuSeconds", 2),
        ...format(row, "peakMib", 0),
        `${first?.code}`,
      ]),
    )
  }
process.exit()
