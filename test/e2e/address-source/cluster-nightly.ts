// On a real cluster, `helm install --set initialAddresses=dhcp` must give a Service an address that survives lease periods, a killed
// node and a restart of dnsmasq. One period lasts two minutes. Options: --periods (default 20), --name.
import assert from "node:assert/strict"
import fs from "node:fs"
import { setTimeout } from "node:timers/promises"
import { parseArgs } from "node:util"
import type { SourceStatus } from "../../../config/address-source/source.ts"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { buildDemoDeployment, installTroupe } from "../../dev-cluster/troupe.ts"
import { waitForHttpResponse } from "../../../lab/actions.ts"
import { defineDhcpProgram } from "../../../lab/dhcp.ts"
import { buildService, systemNamespace } from "../../../lab/objects.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { createTroupeRunner } from "../cluster/client.ts"

const { values } = parseArgs({
  options: { periods: { type: "string", default: "20" }, name: { type: "string", default: "dhcp" } },
})
const periods = Number(values.periods)
assert(Number.isInteger(periods) && periods > 0, "--periods must be a number above 0")
const periodMs = 120_000
const report = (line: string) => console.log(`${new Date().toISOString().slice(11, 19)} ${line}`)
const stopped = new AbortController()
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => stopped.abort())

const cluster = await startCluster({ name: values.name, onProgress: report, stopped: stopped.signal })
const leaseFile = `${cluster.layout.directory}/dnsmasq.leases`
const readAddress = () =>
  cluster.kubectl(["get", "service", "web", "--output=jsonpath={.status.loadBalancer.ingress[*].ip}"])
const readStatus = async (): Promise<SourceStatus> =>
  JSON.parse(await cluster.kubectl(["-n", systemNamespace, "get", "addresssource", "initial", "--output=json"]))
    .status ?? {}

/** Returns the fields of dnsmasq's record of an address: expiry in Unix seconds, MAC, address and name. */
const findLease = (address: string) =>
  (fs.existsSync(leaseFile) ? fs.readFileSync(leaseFile, "utf8") : "")
    .split("\n")
    .map((line) => line.split(" "))
    .find((fields) => fields[2] === address)

try {
  cluster.processes.start(defineDhcpProgram(cluster.layout, [], "2m"))
  await cluster.apply([buildDemoDeployment(3), buildService("web")])
  await installTroupe(cluster, "--set", "initialAddresses=dhcp")
  const address = await pollUntil(
    "waiting for an address",
    120_000,
    async () => (await readAddress()) || undefined,
    1_000,
  )
  report(`${address}: ${await waitForHttpResponse(cluster, address, 60_000)}`)
  await pollUntil(
    "waiting for the name web-default",
    60_000,
    async () => findLease(address)?.[3] === "web-default",
    500,
  )
  report(`\n${await cluster.kubectl(["-n", systemNamespace, "get", "addresssources,ipaddresspools"])}`)
  assert.match((await createTroupeRunner(cluster)("get", "sources")).out, /^initial /m)

  for (let period = 1; period <= periods; period++) {
    const endMs = Date.now() + periodMs
    const { node = "" } = await readStatus()
    await cluster.powerOff(node)
    // Every fifth restart also loses the leases.
    await cluster.processes.kill("dhcp")
    const isForgotten = period % 5 === 2
    if (isForgotten) fs.rmSync(leaseFile)
    const expiry = Number(findLease(address)?.[0] ?? 0)
    cluster.processes.start(defineDhcpProgram(cluster.layout, [], "2m"))
    await pollUntil("waiting for a renewal", 100_000, async () => Number(findLease(address)?.[0]) > expiry, 500)
    await pollUntil(
      "waiting for another node to report",
      100_000,
      async () => (await readStatus()).node !== node,
      2_000,
    )
    await waitForHttpResponse(cluster, address, 90_000)
    await cluster.powerOn(node)
    do {
      assert.equal(await readAddress(), address)
      assert(Number(findLease(address)?.[0]) * 1_000 > Date.now(), "the lease has ended")
      await setTimeout(5_000, undefined, { signal: stopped.signal })
    } while (Date.now() < endMs)
    await waitForHttpResponse(cluster, address, 90_000)
    report(
      `period ${period}: killed ${node}, restarted dnsmasq${isForgotten ? " without its leases" : ""}; ${address} stays and answers`,
    )
  }
  const events = await cluster.kubectl([
    "get",
    "events",
    "--field-selector=involvedObject.name=web",
    "--output=jsonpath={.items[*].reason}",
  ])
  assert.doesNotMatch(events, /ClearAssignment|LeaseMoved/)
  report(`passed: ${periods} periods`)
} catch (error) {
  report(JSON.stringify(await readStatus().catch(String)))
  report(
    await cluster
      .kubectl(["-n", systemNamespace, "logs", "--selector=app.kubernetes.io/name", "--prefix", "--tail=15"])
      .catch(String),
  )
  report(fs.readFileSync(`${cluster.layout.directory}/dhcp.log`, "utf8").slice(-3_000))
  throw error
} finally {
  await cluster.stop()
}
