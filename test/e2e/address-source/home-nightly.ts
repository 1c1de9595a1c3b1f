// What happens to a home network over the years, with dnsmasq's leases of 12 hours, radvd, and busybox as a phone. The waits of ten
// minutes and more are simulated in test/simulation/actors/address-source/changes.test.ts.
import assert from "node:assert/strict"
import fs from "node:fs"
import { defineDhcpProgram } from "../../../lab/dhcp.ts"
import { getTestLabNode, startTestLab } from "../../../lab/lab.ts"
import { createLabLayout, type Host } from "../../../lab/layout.ts"
import { buildService } from "../../../lab/objects.ts"
import { isInstalled } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { buildSource, readAddresses, startRadvd, waitForStatus } from "./support.ts"

for (const name of ["dnsmasq", "radvd", "busybox"]) assert(await isInstalled(name), `${name} is not installed`)
const layout = createLabLayout(`home${process.pid}`, 2)
const leaseFile = `${layout.directory}/dnsmasq.leases`
const lab = await startTestLab(layout, { report: console.log })
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => void lab.stop().then(() => process.exit(1)))

/** Starts the only server, without leases. It offers the lowest free address, so that a forgotten lease is given away first. */
async function bootServer({ namespace }: Host, ...options: string[]): Promise<void> {
  await lab.processes.kill("dhcp")
  fs.writeFileSync(leaseFile, "")
  lab.processes.start({
    ...defineDhcpProgram(layout, ["--dhcp-authoritative", "--dhcp-sequential-ip", ...options]),
    namespace,
  })
}

const readLeases = () => fs.readFileSync(leaseFile, "utf8").split("\n").filter(Boolean)
const waitForLease = (text: string) =>
  pollUntil(`waiting for the lease ${text}`, 300_000, async () => readLeases().some((line) => line.includes(text)), 200)

async function addService(name: string): Promise<string> {
  await lab.kube.apply(buildService(name, "lan"))
  await waitForLease(`${name}-default`)
  return (await readAddresses(lab))[name]?.[0] ?? ""
}

async function waitForReady(name: string, pattern: RegExp): Promise<void> {
  const { conditions } = await waitForStatus(lab, name, String(pattern), (now) =>
    now.conditions?.some(({ type, status, message }) => type === "Ready" && pattern.test(`${status} ${message}`)),
  )
  console.log(`${name}: ${conditions?.[0]?.message}`)
}

async function checkLeases(): Promise<void> {
  await bootServer(layout.router)
  // Nothing advertises the pool, so its addresses answer no ping, as with kube-proxy.
  await lab.kube.apply(buildSource("lan", { dhcp: { spare: 1 } }))
  const address = await addService("wiki")
  for (let i = 0; i < 4; i++) {
    await addService(`preview${i}`)
    await waitForStatus(lab, "lan", "a spare lease", ({ leases = [] }) => leases.length >= 3)
    await lab.kube.remove(buildService(`preview${i}`))
  }

  await bootServer(layout.router)
  await waitForLease(`${address} wiki-default`)
  console.log("a rebooted router knows the name again")
  // By now, any further lease would have arrived.
  assert.equal((await waitForStatus(lab, "lan", "the leases", () => true)).leases?.length, 3)
  console.log("deleted Services cause no further leases")

  await bootServer(layout.router)
  const args = ["udhcpc", "-f", "-i", "eth0", "-s", "/bin/true", "-x", "hostname:phone"]
  lab.processes.start({ name: "phone", namespace: layout.client.namespace, command: "busybox", args })
  await waitForLease(" phone ")
  assert.match(readLeases().find((line) => line.includes(` ${address} `)) ?? "", /wiki-default/)
  console.log("a phone that joins right after a reboot gets another address")

  const { node = "" } = await waitForStatus(lab, "lan", "a node", () => true)
  const host = getTestLabNode(layout, node)
  // A node of the lab accepts the whole range, so it would answer its own pings.
  await bootServer(host, "--no-ping")
  await waitForReady("lan", new RegExp(`^False Only the DHCP server ${host.address} .*add it to spec.dhcp.servers`))
  await lab.kube.apply(buildSource("lan", { dhcp: { spare: 3, servers: [host.address] } }))
  await waitForStatus(
    lab,
    "lan",
    "four leases",
    ({ leases }) => leases?.filter(({ server }) => server === host.address).length === 4,
  )
  assert.deepEqual((await readAddresses(lab))["wiki"], [address])
  console.log("the server has moved to the elected node, and the other node gets leases from it")
}

async function checkPrefix(): Promise<void> {
  const routerPrefix = { hosts: "::100-::1ff" }
  startRadvd(lab, "old-radvd", layout.router, "2001:db8:d::/64")
  await lab.kube.apply(buildSource("six", { routerPrefix }))
  await waitForReady("six", /^True/)
  await lab.processes.kill("old-radvd")
  const prefix = "2001:db8:e::/64"
  startRadvd(lab, "new-radvd", layout.client, prefix)
  await waitForReady("six", /^False .*does not answer .*advertises 2001:db8:e::/)
  await lab.kube.apply(buildSource("six", { routerPrefix, within: [prefix] }))
  await waitForStatus(lab, "six", "the new prefix", (status) => status.prefix === prefix)
}

try {
  await Promise.all([checkLeases(), checkPrefix()])
  console.log("passed")
} catch (error) {
  console.log(fs.readFileSync(`${layout.directory}/dhcp.log`, "utf8").slice(-4_000))
  throw error
} finally {
  await lab.stop()
}
