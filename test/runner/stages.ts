// The stages of each tier and of the nightly. `main.ts` chooses among them.
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs"
import { availableParallelism, tmpdir } from "node:os"
import path from "node:path"
import { env, listTestFiles, report, runAva, runNode, runReporting, runScript } from "./run.ts"

/** By name, in their order. Each resolves to true if it has passed. */
export type Stages = Readonly<Record<string, () => Promise<boolean>>>

// One more file than cores, because some tests wait for timers.
export const allCores = `--concurrency=${availableParallelism() + 1}`
// Real programs have real timeouts. Three labs keep two cores busy, and so do two clusters.
const threeFiles = "--concurrency=3"
export const twoFiles = "--concurrency=2"
// Kubernetes, Helm and the bundler are Go programs. With fewer collections, the bundler needs a third less CPU time.
const lazyGo = { GOGC: "400" }

const labTests = readdirSync("test/e2e").flatMap((name) => (name === "cluster" ? [] : [`test/e2e/${name}`]))
/** A busy machine only slows these down, so they use the time in which a cluster's tests wait. */
const besideCluster = [
  "test/e2e/scenarios/kube-apiserver.test.ts",
  "test/e2e/image/image.test.ts",
  ...["release", "each-value", "chart", "lookups"].map((name) => `test/integration/deploy/${name}.test.ts`),
]
/** Only the nightly stages `properties`, `labs` and `clusters` run these, which keeps the gate short. */
const nightlyFiles = [
  // The gate has other seeds of the fleets, and simulates the crash of each actor.
  "test/simulation/fleet/regressions.test.ts",
  "test/simulation/fleet/second-half.test.ts",
  "test/e2e/lab/kill-every-actor.test.ts",
  // The gate has other labs with several interfaces, and with FRR.
  "test/e2e/lab/other-interfaces.test.ts",
  "test/e2e/lab/peer-sources.test.ts",
  "test/integration/actors/frr/valid-peers.test.ts",
  // This feature is experimental.
  "test/e2e/address-source/lab.test.ts",
  // The gate runs the scenarios against kube-apiserver, and its labs use the embedded server.
  "test/e2e/scenarios/embedded.test.ts",
  "test/e2e/scenarios/same-responses.test.ts",
  // The gate has other labs for the diagnosis, the page and the history, and its cluster is diagnosed too.
  "test/e2e/diagnose/faults.test.ts",
  "test/e2e/diagnose/healthy.test.ts",
  "test/e2e/diagnose/reported.test.ts",
  "test/e2e/page/faults.test.ts",
  "test/e2e/page/large.test.ts",
  "test/e2e/page/state.test.ts",
  "test/e2e/history/failovers.test.ts",
  "test/e2e/history/past.test.ts",
  // The gate installs the command of its named release.
  "test/e2e/package/install.test.ts",
  // These compare the command with kubectl.
  "test/process/command/cli/kubectl-conventions.test.ts",
  "test/integration/command/kubectl.test.ts",
  "test/integration/kubernetes/client/kubectl/same-as-kubectl.test.ts",
  // These install the chart again and again. The gate has one cluster with its defaults, and the migration.
  "test/e2e/operator/clumsy.test.ts",
  "test/e2e/operator/initial-pool.test.ts",
  "test/e2e/cluster/tutorial.test.ts",
  "test/e2e/cluster/guides.test.ts",
  // The gate simulates an ipvlan that gets no ack at all.
  "test/e2e/lab/ipvlan.test.ts",
  // These interrupt the lab and the development cluster.
  "test/e2e/lab/refusals.test.ts",
  "test/e2e/cluster/command.test.ts",
]
const isDue = (file: string) => env["TROUPE_TEST_NIGHTLY"] || !nightlyFiles.includes(file)
/** The tests whose subject is a peer that `test/newest/with-peers.sh` replaces. */
const peerTests = [
  ...["address-source", "witness", "lab/bgp-guide.test.ts", "lab/demo.test.ts"].map((name) => `test/e2e/${name}`),
  ...["interop", "differential", "actors/bfd", "actors/frr", "actors/session", "actors/speaker", "cluster/witness"].map(
    (name) => `test/integration/${name}`,
  ),
  ...["daemon/metrics-port", "deploy/monitoring", "deploy/relabeling"].map(
    (name) => `test/integration/${name}.test.ts`,
  ),
]
export const quickStages: Stages = {
  "Static checks": () => runNode(["test/runner/check.ts"]),
  "Unit tests": () => runAva(["test/unit", allCores]),
}
export const changedStages: Stages = {
  Types: () => runNode(["test/runner/check.ts", "types", "types-in-browser"]),
  "Tests of the change": runChanged,
}
export const longStages: Stages = {
  "Simulations and processes": () =>
    runAva([...["test/simulation", "test/process"].flatMap(listTestFiles).filter(isDue), allCores]),
}
export const realStages = {
  "Programs built with Go": usePrograms,
  "With a named repository": () => runScript("test/e2e/operator/published.ts"),
  Bundle: useBundle,
  "Integration and lab tests": runLabs,
  // A Kubernetes cluster would slow down the labs, so these run last.
  "Cluster tests": runClusters,
}
export const nightlyStages: Stages = {
  programs: usePrograms,
  properties: runProperties,
  liveness: () => runScript("test/simulation/cluster/liveness/nightly.ts"),
  fleet: () => runScript("test/simulation/fleet/nightly.ts"),
  "dead-nodes": () => runScript("test/simulation/actors/dead-nodes/nightly.ts"),
  allocator: () => runScript("test/simulation/actors/allocator/nightly.ts"),
  "bad-input": () => runScript("test/simulation/bad-input/nightly.ts"),
  "address-faults": () => runScript("test/e2e/address-faults/nightly.ts"),
  "dhcp-servers": () => runScript("test/e2e/address-source/servers-nightly.ts"),
  "dhcp-home": () => runScript("test/e2e/address-source/home-nightly.ts"),
  "dhcp-cluster": () => runScript("test/e2e/address-source/cluster-nightly.ts"),
  aging: () => runScript("test/e2e/aging/nightly.ts"),
  diagnose: () => runScript("test/e2e/diagnose/nightly.ts"),
  chaos: () => runScript("bin/troupe.mjs", "lab", "--name=nightly", "--script=chaos"),
  install: () => runScript("test/e2e/cluster/install-nightly.ts"),
  upgrade: () => runScript("test/e2e/cluster/upgrade-nightly.ts"),
  advice: () => runScript("test/e2e/cluster/advice-nightly.ts"),
  ipv6: () => runScript("test/e2e/cluster/ipv6-nightly.ts"),
  published: realStages["With a named repository"],
  release: () => runScript("test/e2e/operator/release-nightly.ts"),
  flood: () => runScript("test/e2e/cluster/flood-nightly.ts"),
  draining: () => runScript("test/e2e/cluster/draining-nightly.ts"),
  dashboard: () => runScript("test/e2e/page/cluster-nightly.ts"),
  "dead-pods": () => runScript("test/e2e/cluster/dead-pods-nightly.ts"),
  ping: () => runScript("test/e2e/cluster/ping-nightly.ts"),
  "api-address": () => runScript("test/e2e/cluster/api-address-nightly.ts"),
  "power-cut": () => runScript("test/e2e/cluster/power-cut-nightly.ts"),
  recovery: () => runScript("test/e2e/cluster/recovery-nightly.ts"),
  frr: () => runScript("test/e2e/cluster/frr-nightly.ts"),
  "hand-over": () => runScript("test/e2e/cluster/hand-over-nightly.ts"),
  "roll-out": () => runScript("test/e2e/cluster/roll-out-nightly.ts"),
  addresses: () => runScript("test/e2e/cluster/addresses-nightly.ts"),
  renumber: () => runScript("test/e2e/cluster/renumber-nightly.ts"),
  newest: runWithNewestPeers,
  "late-events": () => runScript("test/e2e/cluster/nightly.ts"),
  ...(process.env["TROUPE_TEST_METALLB_SOURCE"] && {
    "real-metallb": () => runScript("test/e2e/cluster/real-metallb.ts"),
    "diagnose-metallb": () => runScript("test/e2e/metallb/nightly.ts"),
    "allocate-metallb": () => runScript("test/e2e/metallb/allocation-nightly.ts"),
  }),
  ...(process.env["TROUPE_TEST_METALLB_OPERATOR"] && {
    operator: () => runScript("test/e2e/cluster/metallb-operator.ts"),
  }),
  ...(process.env["TROUPE_TEST_FLUX"] && { flux: () => runScript("test/e2e/cluster/flux-nightly.ts") }),
  ...(process.env["TROUPE_TEST_KUBERNETES"] && { versions: () => runScript("test/e2e/cluster/versions-nightly.ts") }),
  "nftables-reject": () =>
    runScript(
      "test/dev-cluster/command.ts",
      "--name=nightly",
      "--proxy-mode=nftables",
      "--firewall=reject",
      "--script=demo",
    ),
  labs: realStages["Integration and lab tests"],
  clusters: realStages["Cluster tests"],
  kernel: () => runScript("test/kernel/run.ts"),
}

/** Returns a new folder that is removed when this process ends. */
function createScratch(): string {
  const directory = mkdtempSync(path.join(tmpdir(), "troupe-test-"))
  process.once("exit", () => rmSync(directory, { recursive: true }))
  // A process that a signal ends has no "exit" event.
  process.once("SIGINT", () => process.exit(130))
  return directory
}

/** Builds the Go programs, and makes later stages use the kubectl among them. The machine's own may be too old. */
function usePrograms(): Promise<boolean> {
  const directory = createScratch()
  env["PATH"] = `${directory}${path.delimiter}${env["PATH"]}`
  return runNode(["test/support/build-programs.ts", directory])
}

/** Makes later stages start their daemons from the bundle. A lab then needs a quarter less CPU time. */
async function useBundle(): Promise<boolean> {
  const bundle = path.join(createScratch(), "bundle")
  const isOk = await runNode(["test/support/bundled/write.ts", bundle], console.log, lazyGo)
  if (isOk) env["TROUPE_BUNDLE"] = bundle
  return isOk
}

async function runLabs(): Promise<boolean> {
  // This file holds a CPU at real-time priority for ten seconds, which can stall another test for longer than BFD allows.
  const alone = "test/integration/io/priority.test.ts"
  const isOk = await runAva([alone])
  // These run one after another in a place of their own, because most only wait for timers. The page is among them, because
  // Chromium aborts its requests when the tests of sessions change this machine's addresses.
  const inTurn = ["e2e/page", "integration/cluster", "integration/actors/session", "integration/actors/frr"]
    .flatMap((name) => listTestFiles(`test/${name}`))
    .filter(isDue)
  // ava starts listed files in their order. The longest go first, so that none runs alone at the end.
  const all = new Set([...labTests, "test/integration/interop", "test/integration"].flatMap(listTestFiles))
  const others = [...all.difference(new Set([alone, ...besideCluster, ...inTurn]))].filter(isDue)
  const results = await Promise.all([
    runAva([...others, threeFiles], lazyGo),
    runAva([...inTurn, "--concurrency=1"], lazyGo),
  ])
  return results.every(Boolean) && isOk
}

/** The clusters share one image. */
async function runClusters(): Promise<boolean> {
  const image = path.join(createScratch(), "troupe.tar")
  const platform = `linux/${process.arch === "arm64" ? "arm64" : "amd64"}`
  const isBuilt = await runNode(
    ["deploy/image/build.ts", "--output", image, "--platform", platform],
    console.log,
    lazyGo,
  )
  // The nightly has more clusters, of which only two may run at once.
  const limit = env["TROUPE_TEST_NIGHTLY"] ? twoFiles : threeFiles
  const files = [...listTestFiles("test/e2e/cluster").filter(isDue), ...besideCluster]
  return isBuilt && runAva([...files, limit], { ...lazyGo, TROUPE_TEST_IMAGE: image })
}

async function runChanged(): Promise<boolean> {
  const files: string[] = []
  const onLine = (line: string) => (/^test\/\S+$/.test(line) ? files.push(line) : console.log(line))
  if (!(await runNode(["test/support/changed.ts"], onLine))) return false
  return files.length === 0 || runAva([...files, allCores])
}

/** Runs the tests that need only Node at their nightly size, and then their properties with four more seeds. */
async function runProperties(): Promise<boolean> {
  const all = ["test/unit", "test/simulation", "test/process"].flatMap(listTestFiles)
  const properties = all.filter((file) => readFileSync(file, "utf8").includes('from "fast-check"'))
  for (let round = 0; round < 5; round++) {
    const files = round === 0 ? all : properties
    const seed = String((Number(env["TROUPE_TEST_SEED"]) * 5 + round) % 2 ** 31)
    if (await runAva([...files, allCores], { TROUPE_TEST_SEED: seed })) continue
    report.failures.push(`To repeat it: TROUPE_TEST_NIGHTLY=1 TROUPE_TEST_SEED=${seed} npm test -- FILE`)
    return false
  }
  return true
}

/** Runs the tests that have a real peer with the peers of Debian's testing suite. */
async function runWithNewestPeers(): Promise<boolean> {
  const withPeers = (...testArgs: readonly string[]) =>
    runReporting("test/newest/with-peers.sh", [process.execPath, "test/runner/main.ts", ...testArgs])
  const results = [
    await withPeers(...peerTests, threeFiles),
    await withPeers("test/e2e/cluster/cluster.test.ts"),
    await withPeers("--nightly", "frr"),
  ]
  return results.every(Boolean)
}
