// Installs Troupe into a throwaway cluster by the README's commands, and is its client: in layer 2, with the built-in BGP, and with
// the FRR sidecar. It removes nothing afterwards. README.md beside this file says what it needs.
import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import fs from "node:fs"
import { tmpdir } from "node:os"
import { parseArgs } from "node:util"
import { runProgram } from "../../lab/run.ts"
import { pollUntil } from "../../lab/wait.ts"
import { readChanging } from "../support/changing-commands.ts"
import { readBlocks } from "../support/docs.ts"

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: { "nginx-image": { type: "string", default: "nginx" }, helm: { type: "string", default: "" } },
})
const [kubeconfig] = positionals
assert(kubeconfig, "Usage: npm run smoke -- KUBECONFIG [--nginx-image=IMAGE] [--helm=OPTIONS]")
process.env["KUBECONFIG"] = kubeconfig

const timeoutMs = 600_000
const inSystem = "kubectl --namespace metallb-system"

/** Runs commands that must succeed, and returns their output. */
async function type(commands: string, input = ""): Promise<string> {
  console.log(`$ ${commands}`)
  const { code, out, error } = await runProgram("bash", ["-ec", commands], { input, timeoutMs })
  const pods = code === 0 ? undefined : await runProgram("kubectl", ["get", "pods", "--all-namespaces", "-owide"])
  assert.equal(code, 0, `${out}${error}${pods?.out}`)
  return out.trim()
}

function findBlock(page: string, part: string): string {
  const block = readBlocks(page).find(({ text }) => text.includes(part))
  assert(block, `${page} has no block with "${part}"`)
  return block.text.trim()
}

async function expectAnswer(service: string, range: string): Promise<void> {
  const read = ["get", "service", service, "--output=jsonpath={..ingress[0].ip}"]
  const readIp = async () => (await runProgram("kubectl", read)).out || false
  const ip = await pollUntil(`waiting for the address of ${service}`, timeoutMs, readIp, 1_000)
  assert(ip.startsWith(range), `${service} has the address ${ip}`)

  const request = ["--silent", "--noproxy", "*", "--max-time", "2", `http://${ip}/`]
  const isServed = async () => (await runProgram("curl", request)).out.includes("Welcome to nginx!")
  await pollUntil(`waiting for ${ip} to answer`, 180_000, isServed, 1_000)
  console.log(`${service} answers at ${ip}`)
}

/** Starts the guide's router on this machine. */
function startRouter(address: string, nodes: readonly string[]): void {
  const [common = ""] = findBlock("guides/bgp.md", "template bgp node").split("protocol bgp node1")
  const neighbors = nodes.map((node, i) => `protocol bgp node${i} from node { neighbor ${node} as 64512; }\n`)
  const directory = fs.mkdtempSync(`${tmpdir()}/troupe-smoke-`)
  fs.writeFileSync(`${directory}/bird.conf`, common.replace("192.0.2.1", address) + neighbors.join(""))
  const bird = spawn("bird", ["-f", "-c", "bird.conf", "-s", "bird.ctl"], { cwd: directory, stdio: "inherit" })
  bird.unref()
  process.once("exit", () => {
    bird.kill()
    fs.rmSync(directory, { recursive: true, force: true })
  })
}

const installed = await type("kubectl get namespace metallb-system --ignore-not-found")
assert.equal(installed, "", "This cluster has a load balancer already. The test needs a new cluster.")
const listed = await type(`kubectl get nodes -o 'jsonpath={..addresses[?(@.type=="InternalIP")].address}'`)
const nodes = listed.split(" ").filter((address) => address.includes("."))
const route = await type(`ip route get ${nodes[0]}`)
const [, own] = /^\S+ dev \S+ src (\S+)/.exec(route) ?? []
assert(own, `This machine must be in the nodes' subnet, and be no node. Its route to them is: ${route}`)

console.log("== Layer 2")
const subnet = (nodes[0] ?? "").replace(/\d+$/, "")
const install = findBlock("../README.md", "helm install").replace(/^[^]*(?=helm install)/, "")
await type(`${install.replaceAll("192.0.2.", subnet)} ${values.helm}`)
await type(findBlock("../README.md", "kubectl expose").replace("--image=nginx", `--image=${values["nginx-image"]}`))
await expectAnswer("web", subnet)

console.log("== The built-in BGP")
startRouter(own, nodes)
await type("kubectl apply -f -", findBlock("guides/bgp.md", "kind: BGPPeer").replace("192.0.2.1", own))
const service = findBlock("guides/bgp.md", "name: web-bgp")
await type("kubectl apply -f -", service)
await expectAnswer("web-bgp", "198.51.100.")

console.log("== The FRR sidecar")
const upgrade = readChanging("docs/reference/frr.md").find((command) => command.endsWith("speaker.frr.enabled=true"))
await type(`${upgrade} && ${inSystem} rollout status daemonset/metallb-speaker --timeout=8m`)
// The router may still have routes of the built-in BGP. Only FRR can have sent that of a new Service.
await type("kubectl apply -f -", service.replace("web-bgp", "web-frr"))
await expectAnswer("web-frr", "198.51.100.")
console.log(await type(`${inSystem} exec daemonset/metallb-speaker -c frr -- vtysh -c 'show bgp summary'`))
console.log("The smoke test has passed.")
