// Follows the everyday guides on one cluster. Each test depends on the state that the previous one left.
import assert from "node:assert/strict"
import { mkdtemp, rm } from "node:fs/promises"
import { tmpdir } from "node:os"
import path from "node:path"
import ava, { type ExecutionContext } from "ava"
import { waitForEcmpRoute, waitForHttpResponse, waitForRoute } from "../../../lab/actions.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { type DevCluster, startCluster } from "../../dev-cluster/cluster.ts"
import { waitForService } from "../../dev-cluster/demo.ts"
import { getProgramPath } from "../../dev-cluster/programs/build.ts"
import { findMissingRequirements } from "../../dev-cluster/requirements.ts"
import { buildDemoDeployment } from "../../dev-cluster/troupe.ts"
import { readChanging } from "../../support/changing-commands.ts"
import { readBlocks } from "../../support/docs.ts"
import { kubernetesBuild } from "../../support/prerequisites.ts"
import { isNightly, requires } from "../../support/requires.ts"
import { holdConnections } from "./client.ts"

const missing = await findMissingRequirements()
const withCluster = requires(kubernetesBuild, () => missing)
const upgrade = "helm upgrade metallb deploy/chart -n metallb-system --reset-then-reuse-values"
const limitMs = 120_000
let cluster: DevCluster

function test(title: string, body: (t: ExecutionContext) => Promise<void>): void {
  withCluster.serial(title, async (t) => {
    t.timeout(10 * 60_000)
    await body(t)
    t.pass()
  })
}

ava.after.always("the cluster is taken down", () => cluster?.stop())

/** Runs a script in the reader's shell, whose curl is on the client. */
async function run(script: string) {
  const { client, router, directory } = cluster.layout
  const setup = `export KUBECONFIG=${cluster.kubeconfig} PATH="${path.dirname(await getProgramPath("helm"))}:$PATH"
troupe() { "${process.execPath}" bin/troupe.mjs "$@"; }
curl() { ip netns exec ${client.namespace} curl --max-time 3 "$@"; }
birdc() { command birdc -s ${directory}/bird.ctl "$@"; }
router() { ip netns exec ${router.namespace} "$@"; }`
  const { code, out, error } = await runProgram("bash", ["-ec", `${setup}\n${script}`], { timeoutMs: 360_000 })
  return { code, text: out + error }
}

async function sh(script: string): Promise<string> {
  const { code, text } = await run(script)
  assert.equal(code, 0, `${script}\n${text}`)
  return text
}

/** Removes what differs between two runs: line breaks, column widths, ages, and the node in a table. */
const normalize = (text: string): string =>
  text
    .replaceAll(/ {2}node-\d/g, " node")
    .replaceAll(/\b(\d+[ms])+\b/g, "age")
    .replaceAll(/\s+/g, " ")
    .trim()

/** Repeats a command that only looks until its output contains `wanted`, and returns that output. */
async function expectOutput(script: string, wanted: string): Promise<string> {
  let text = ""
  const isShown = async () => normalize((text = (await run(script)).text)).includes(normalize(wanted))
  await pollUntil("waiting for the output", limitMs, isShown, 500).catch(() =>
    assert.fail(`${script}\nprints\n${text}\nand not\n${wanted}`),
  )
  return text
}

const apply = (input: string) => cluster.kubectl(["apply", "--filename=-"], { input })

const findBlock = (page: string, part: string): string =>
  readBlocks(page).find(({ text }) => text.includes(part))?.text ?? assert.fail(`${page} has no block with ${part}`)

/** The guide's command for an image that is on the nodes. */
const install = findBlock("guides/install.md", "--wait \\\n  --set 'initialAddresses")

const findCommand = (text: string, verb: string): string =>
  new RegExp(`kubectl -n metallb-system ${verb} .*`).exec(text)?.[0] ?? assert.fail(`no ${verb} in:\n${text}`)

async function expectUndisturbed(t: ExecutionContext, title: string, ip: string, work: () => Promise<unknown>) {
  t.like(await holdConnections(cluster, title, [ip], work), [{ broken: 0 }])
  await waitForHttpResponse(cluster, ip, limitMs)
}

test("a wrong range is corrected with the one command that Helm prints", async (t) => {
  cluster = await startCluster({ name: `guides${process.pid}`, nodes: 2 })
  await sh(install)
  await cluster.apply([buildDemoDeployment(2, { name: "web" })])
  await sh("kubectl expose deployment web --type=LoadBalancer --port=80; troupe status --wait")
  await waitForService(cluster, "192.0.2.240")

  let command = ""
  await expectUndisturbed(t, "another value", "192.0.2.240", async () => {
    command = findCommand(await sh(`${upgrade} --wait --set 'initialAddresses={192.0.2.200-192.0.2.209}'`), "edit")
  })

  await sh(`KUBE_EDITOR='sed -i s/192.0.2.240-192.0.2.250/192.0.2.200-192.0.2.209/' ${command}; troupe status --wait`)
  await waitForHttpResponse(cluster, "192.0.2.200", limitMs)
  // No file has the pool and the advertisement that the controller has made.
  t.notRegex(await sh("kubectl get service web -o yaml | troupe plan --exit-code --prune -f -"), /initial/)
  await sh("kubectl delete service web; kubectl -n metallb-system delete ipaddresspool,l2advertisement initial")
})

for (const page of ["layer2", "services", "pools"])
  test(`the examples of ${page}.md work as written, and print what it shows`, async () => {
    if (page === "pools") await sh("kubectl delete services --field-selector spec.type=LoadBalancer,metadata.name!=web")
    const blocks = readBlocks(`guides/${page}.md`)
    for (const [i, { language, text }] of blocks.entries()) {
      const next = blocks[i + 1]
      if (language === "yaml") await apply(text)
      else if (language === "sh" && next?.language === "text") await expectOutput(text, next.text)
      // The nodes cannot pull nginx, and have another Deployment of this name.
      else if (language === "sh") await sh(text.replace(/.*--image=nginx\n/, ""))
    }
  })

test("a pool outside the nodes' subnet works with the router's route of layer2.md", async (t) => {
  const pool = findBlock("guides/layer2.md", "kind: IPAddressPool")
    .replaceAll(/\blan\b/g, "outside")
    .replace("192.0.2.240-192.0.2.250", "10.30.0.0/28")
  await apply(pool)
  await sh("kubectl expose deployment web --name=outside --type=LoadBalancer --port=80 --load-balancer-ip=10.30.0.1")
  const { client, subnets } = cluster.layout
  await sh(`ip -n ${client.namespace} route add 10.30.0.0/28 via ${subnets.wan.router}`)
  await expectOutput("troupe get services outside", "Announced")
  t.not((await run("curl 10.30.0.1")).code, 0)

  await sh(`router ${readChanging("docs/guides/layer2.md").find((command) => command.startsWith("ip route"))}`)
  await waitForHttpResponse(cluster, "10.30.0.1", limitMs)
  await sh("kubectl delete service outside; kubectl -n metallb-system delete ipaddresspool,l2advertisement outside")
})

test("the first steps of bgp.md lead to a Service that answers", async () => {
  for (const kind of ["IPAddressPool", "Service"]) await apply(findBlock("guides/bgp.md", `kind: ${kind}`))
  // The guide has one more node.
  await expectOutput("troupe status bgp", findBlock("guides/bgp.md", "PREFIXES").replace(/^node-3.*/m, ""))
  await expectOutput(findBlock("guides/bgp.md", "curl"), "200 OK")
  await sh("kubectl delete service web-bgp")
})

test("the advertisements of bgp.md change the router's routes as it says", async () => {
  const applyExample = (part: string) => apply(findBlock("guides/bgp.md", part))
  await sh("kubectl annotate --overwrite service web metallb.io/loadBalancerIPs=198.51.100.1")
  await waitForEcmpRoute(cluster, "198.51.100.1/32", ["node-1", "node-2"])

  await applyExample("aggregationLength")
  await waitForRoute(cluster, "198.51.100.0/24", ["node-1", "node-2"])
  await sh("kubectl label node node-2 edge-")
  await applyExample("edge:")
  await waitForRoute(cluster, "198.51.100.1/32", ["node-1"])
  await waitForHttpResponse(cluster, "198.51.100.1", limitMs)
  await applyExample("communities")
  await sh("kubectl annotate service web metallb.io/loadBalancerIPs- metallb.io/address-pool=public")
  await expectOutput("birdc show route all", "(64512,100)")
})

if (isNightly)
  test("the steps of backup.md give each Service its IP address in a new cluster", async (t) => {
    const folder = await mkdtemp(path.join(tmpdir(), "troupe-backup-"))
    t.teardown(() => rm(folder, { recursive: true }))
    const expose = (name: string, flags = "") =>
      sh(`kubectl expose deployment web --name=${name} ${flags} --type=LoadBalancer --port=80; troupe status --wait`)
    const readAddresses = () =>
      sh("kubectl get service one two web -o jsonpath='{.items[*].status.loadBalancer.ingress[0].ip}'")

    await sh("kubectl -n shop delete service cart")
    for (const name of ["one", "two"]) await expose(name)
    const before = await readAddresses()
    await sh(findBlock("guides/backup.md", "addresses export").replaceAll("> ", `> ${folder}/`))
    await sh(`helm get values metallb -n metallb-system -o yaml > ${folder}/values.yaml`)
    await cluster.stop()

    cluster = await startCluster({ name: `restore${process.pid}`, nodes: 2 })
    await sh(install.replace(/--set '?initialAddresses=\S+/, `-f ${folder}/values.yaml --set initialAddresses=null`))
    await sh(`troupe addresses import -f ${folder}/addresses.txt; kubectl apply -f ${folder}/configuration.yaml`)
    await sh("kubectl label node node-1 edge=true")
    await cluster.apply([buildDemoDeployment(2, { name: "web" })])

    // In this order, the lowest free addresses would be the wrong ones.
    for (const name of ["two", "one"]) await expose(name)
    await expose("web", `--overrides='{"metadata":{"annotations":{"metallb.io/address-pool":"public"}}}'`)
    t.is(await readAddresses(), before)
    const [one = "", two = "", web = ""] = before.split(" ")
    for (const ip of [one, two]) await waitForHttpResponse(cluster, ip, limitMs)
    // The client has no route to the pool of bgp.md's example.
    await waitForRoute(cluster, `${web}/32`, ["node-1", "node-2"])
  })
