// The life of the value `initialAddresses`, with real Helm, a real API server, and the permissions that the chart grants.
//
//   unshare --net node test/e2e/operator/initial-pool.ts
import assert from "node:assert/strict"
import path from "node:path"
import { pollUntil } from "../../../lab/wait.ts"
import { kubernetesVersion } from "../../dev-cluster/programs/build.ts"
import { limitMs, namespace, startChartCluster } from "./cluster.ts"
import { findCommands, install, uninstall } from "./commands.ts"

const kubectl = `kubectl -n ${namespace}`
const chart = `metallb deploy/chart -n ${namespace}`
const set = (ranges: string) => `--set 'initialAddresses={${ranges}}'`
const apply = (options: string) =>
  `helm template ${chart} --kube-version ${kubernetesVersion} ${options} | kubectl apply -f -`
const cluster = await startChartCluster()

/** Returns once the controller assigns addresses, which it does only after it has dealt with the value. */
async function run(command: string): Promise<string> {
  const { isOk, text } = await cluster.sh(command)
  console.log(`$ ${command}\n${text}`)
  assert.ok(isOk)
  await cluster.syncController()
  return text
}

async function expectOutput(command: string, wanted: RegExp): Promise<void> {
  const read = async () => {
    const { text } = await cluster.sh(command)
    return wanted.test(text.replaceAll(/\s+/g, " ")) ? text : undefined
  }
  console.log(await pollUntil(`waiting for ${wanted}`, limitMs, read, 500))
}

const expectRanges = async (ranges: string) =>
  assert.equal(await run(`${kubectl} get ipaddresspools -o jsonpath='{..spec.addresses[*]}'`), ranges)

try {
  // Helm cannot see that a range is reversed.
  await run(`helm install ${chart} --create-namespace ${set("192.0.2.9-192.0.2.1")}`)
  const status = `${process.execPath} ${path.resolve("bin/troupe.mjs")} status`
  await expectOutput(status, /initialAddresses has created no pool: .* is after the end IP/)
  await run(`helm upgrade ${chart} ${set("192.0.2.0/28,2001:db8::/124")}`)
  await expectRanges("192.0.2.0/28 2001:db8::/124")

  // Only the command of the notes changes the pool.
  const notes = await run(`helm upgrade ${chart} ${set("198.51.100.0/28")}`)
  assert.match(notes, /initialAddresses has no effect, because a pool exists/)
  await run(`KUBE_EDITOR='sed -i s/192.0.2/203.0.113/' ${findCommands(notes, /kubectl \S+ \S+ edit /).join()}`)
  await run(`helm rollback metallb 1 -n ${namespace}`)
  await expectOutput(`${kubectl} get configurationstate controller`, / Valid /)
  await run(`${uninstall}; ${install}`)
  await expectRanges("203.0.113.0/28 2001:db8::/124")

  // A deleted pool does not return.
  await run(`${kubectl} delete ipaddresspool,l2advertisement initial; ${uninstall}`)
  assert.match(await run(install), /initialAddresses has no effect while the ConfigMap troupe-initial-pool exists/)
  await run(apply(set("192.0.2.0/28")))
  await expectRanges("")

  // An upgrade that forgets the word dhcp does not end the renewal of the leases.
  await run(`${kubectl} delete configmap troupe-initial-pool; helm upgrade ${chart} --set initialAddresses=dhcp`)
  await run(`${kubectl} get addresssource/initial l2advertisement/initial; helm upgrade ${chart} --reset-values`)
  await expectOutput(`${kubectl} get daemonset metallb-speaker -o jsonpath='{..args}'`, /--address-sources/)
} finally {
  await cluster.stop()
}
