// Measures the memory and idle CPU time of controller and speakers, installed by the chart on a real three-node cluster: `node
// bin/with-node.mjs bench/memory.ts`. Needs the prerequisites of `npm run cluster`. `--services 1000` sets the number of
// Services for the last table. `--metallb DIRECTORY` then runs MetalLB's static `controller` and `speaker` in the same Pods.
import fs from "node:fs"
import path from "node:path"
import { layerTar } from "../deploy/image/layer.ts"
import { platforms } from "../deploy/image/image.ts"
import { writeArchive } from "../deploy/image/oci.ts"
import type { KubeObject } from "../lab/kube.ts"
import { configuration, layer2Pool, service } from "../lab/objects.ts"
import { serviceIps } from "../lab/observe.ts"
import { until } from "../lab/wait.ts"
import { type DevCluster, startCluster } from "../dev-cluster/cluster.ts"
import { firstProcess } from "../dev-cluster/node.ts"
import { addService, application, configure, installTroupe } from "../dev-cluster/troupe.ts"
import { parseBenchOptions } from "./support/arguments.ts"

const { services, seconds, metallb } = parseBenchOptions({ services: 1000, seconds: 30, metallb: "" })

interface Process {
  readonly name: string
  readonly residentMb: number
  readonly cpuSeconds: number
}

/** Prints lines such as `speaker 110592 155`: the role, the RSS in kB, and the CPU time in hundredths of a second. */
const script = `for p in /proc/[0-9]*; do
  for role in speaker controller; do
    tr '\\0' ' ' 2>/dev/null <$p/cmdline | grep -qE "^(/bin/node .*)?/$role " || continue
    echo $role $(awk '/^VmRSS/{print $2}' $p/status) $(awk '{print $14 + $15}' $p/stat)
  done
done`

async function daemons(cluster: DevCluster): Promise<readonly Process[]> {
  const found = await Promise.all(
    cluster.layout.nodes.map(async ({ name: node }) => {
      const ran = await cluster.inNode(node, "sh", ["-c", script])
      return ran.out.split("\n").flatMap((line) => {
        const [role, kb, hundredths] = line.split(" ")
        if (role === undefined || hundredths === undefined) return []
        return [{ name: `${role} ${node}`, residentMb: Number(kb) / 1024, cpuSeconds: Number(hundredths) / 100 }]
      })
    }),
  )
  return found.flat().sort((a, b) => (a.name < b.name ? -1 : 1))
}

async function show(cluster: DevCluster, title: string, started: readonly Process[] = []): Promise<void> {
  const before = await daemons(cluster)
  await new Promise((resolve) => setTimeout(resolve, seconds * 1000))
  const after = await daemons(cluster)
  const cpuSeconds = (of: readonly Process[], name: string) =>
    of.find((one) => one.name === name)?.cpuSeconds ?? Number.NaN
  console.log(`\n${title}`)
  console.table(
    after.map(({ name, residentMb, cpuSeconds: now }) => ({
      process: name,
      "RSS, MB": Math.round(residentMb),
      "CPU at rest, %": +((100 * (now - cpuSeconds(before, name))) / seconds).toFixed(1),
      ...(started.length > 0 && { "CPU until ready, s": cpuSeconds(started, name) }),
    })),
  )
}

/** A range for benchmarks (RFC 2544): the lab's own pool is small. */
const manyAddresses = layer2Pool("many", ["198.18.0.0/16"])

/** Installs the same chart with MetalLB's programs in the image. The Pods differ only in the user, which must be root. */
async function installMetalLB(cluster: DevCluster, directory: string): Promise<void> {
  const platform = platforms.find(({ architecture }) => (architecture === "arm64") === (process.arch === "arm64"))
  if (platform === undefined) throw new Error(`there is no image for ${process.arch}`)
  const program = (name: string) => ({
    path: name,
    content: fs.readFileSync(path.join(directory, name)),
    executable: true,
  })
  const tar = await layerTar([program("controller"), program("speaker")])
  const file = path.join(directory, "image.tar")
  await writeArchive(file, "bench.test/programs:tried", [
    { platform, layers: [{ description: "programs", tar }], entrypoint: ["/speaker"], environment: [] },
  ])
  for (const { name } of cluster.layout.nodes) {
    const first = firstProcess(cluster.processes.pid(name))
    // A node has a /tmp of its own.
    fs.copyFileSync(file, `/proc/${first}/root/tmp/programs.tar`)
    const { code, error } = await cluster.inNode(name, "ctr", ["-n", "k8s.io", "images", "import", "/tmp/programs.tar"])
    if (code !== 0) throw new Error(`${name} does not take the image: ${error}`)
  }
  const of = (role: string) => [`${role}.image.repository=bench.test/programs`, `${role}.image.tag=tried`]
  const root = ["runAsNonRoot=false", "runAsUser=0"].map((set) => `speaker.securityContext.${set}`)
  await installTroupe(cluster, ...[...of("controller"), ...of("speaker"), ...root].flatMap((set) => ["--set", set]))
}

const cluster = await startCluster({ name: "memory", onProgress: (line) => console.log(line) })
try {
  await installTroupe(cluster)
  const started = await daemons(cluster)
  await cluster.apply([application(cluster.layout.nodes.length)])
  await cluster.apply(configuration(cluster.layout).filter(({ kind }) => kind !== "BGPPeer"))
  await addService(cluster, "web")
  await show(cluster, "one Service, layer 2 alone", started)
  await configure(cluster)
  await show(cluster, "one Service, with a BGP peer")
  if (services > 1) {
    await cluster.apply(manyAddresses)
    const more = Array.from({ length: services - 1 }, (_, i) => service(`more-${i}`, "many"))
    // Apply in batches, because kubectl is slow.
    for (let i = 0; i < more.length; i += 100) await cluster.apply(more.slice(i, i + 100))
    await until("addresses for all", 300_000, async () => {
      const { items } = JSON.parse(await cluster.kubectl(["get", "services", "--output=json"])) as {
        items: KubeObject[]
      }
      return items.filter((one) => serviceIps(one).length > 0).length >= services
    })
    await show(cluster, `${services} Services`)
  }
  if (metallb !== "") {
    await installMetalLB(cluster, metallb)
    await show(cluster, `MetalLB's programs, Services: ${services}`)
  }
} finally {
  await cluster.stop()
}
