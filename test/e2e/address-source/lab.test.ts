import fs from "node:fs"
import ava from "ava"
import * as actions from "../../../lab/actions.ts"
import { defineDhcpProgram } from "../../../lab/dhcp.ts"
import { startTestLab, type TestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { buildService } from "../../../lab/objects.ts"
import { runIpBatch, runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { labTest, troupe, withoutStandIn } from "../../support/lab/support.ts"
import { advertisement, buildSource, readAddresses, startRadvd, waitForStatus } from "./support.ts"

const test = labTest("dnsmasq", "radvd")
const layout = createLabLayout(`dhcp${process.pid}`, 2)
const names = Array.from({ length: 10 }, (_, index) => `web${index}`)
const leaseFile = `${layout.directory}/dnsmasq.leases`
let lab: TestLab
let assigned: Awaited<ReturnType<typeof readAddresses>>

/** Clients renew after 4 s. dnsmasq pings each address for 3 s before it offers it, unless it is told not to. */
const startDnsmasq = (...options: string[]) =>
  lab.processes.start(defineDhcpProgram(layout, ["--dhcp-option=option:T1,4", ...options]))

const listLeased = () =>
  (fs.existsSync(leaseFile) ? fs.readFileSync(leaseFile, "utf8") : "").split("\n").map((line) => line.split(" ")[2])
const listIpv4 = (addresses: typeof assigned) => names.map((name) => addresses[name]?.[0])
const run = async (...args: string[]) => (await troupe([...args, "--lab", layout.name]).ended).out

async function expectRenumbering(subnet: string): Promise<void> {
  const expected = JSON.stringify(names.map((name) => assigned[name]?.[1]?.replace(":a:1:", `:a:${subnet}:`)))
  await pollUntil(
    `waiting for ${expected}`,
    90_000,
    async () => {
      const now = await readAddresses(lab)
      return JSON.stringify(names.map((name) => now[name]?.[1])) === expected
    },
    200,
  )
  await actions.waitForHttpResponse(lab, JSON.parse(expected)[0])
}

ava.before(async () => {
  lab = await startTestLab(layout, { report: () => undefined }, withoutStandIn)
  for (const node of layout.nodes) await runIpBatch(node.namespace, ["route add local 2001:db8:a::/48 dev lo"])
  await runIpBatch(layout.client.namespace, ["route add 2001:db8:a::/48 dev eth0"])
})
ava.after.always(() => lab?.stop())

test("ten Services at once get leases and the router's prefix, answer, and have names in DNS", async (t) => {
  t.timeout(300_000)
  startDnsmasq("--no-ping")
  startRadvd(lab, "radvd", layout.router, "2001:db8:a:1::/64")
  await lab.kube.apply(advertisement)
  await lab.kube.apply(buildSource("lan", { dhcp: { spare: 1 }, routerPrefix: { hosts: "::100-::1ff" } }))
  for (const name of names) await lab.kube.apply(buildService(name, undefined, true))
  const { leases = [] } = await waitForStatus(
    lab,
    "lan",
    "ten named leases and a spare one",
    ({ leases = [] }) => leases.length >= 11 && leases.filter(({ hostname }) => hostname).length === 10,
  )
  assigned = await readAddresses(lab)
  t.is(new Set(listIpv4(assigned)).size, 10)
  t.false(leases.some(({ mac = "" }) => lab.macs.has(mac)))
  for (const address of assigned["web0"] ?? []) t.regex(await actions.waitForHttpResponse(lab, address), /node-/)
  const script = `const dns = require("node:dns"); dns.setServers(["${layout.router.address}"]); dns.resolve4("web0-default.lan", (_, ips) => console.log(ips?.[0]))`
  const resolve = () => runProgram("ip", ["netns", "exec", layout.client.namespace, process.execPath, "--eval", script])
  await pollUntil(
    "waiting for the name",
    60_000,
    async () => (await resolve()).out.trim() === assigned["web0"]?.[0],
    500,
  )
})

test("Services keep their host parts when radvd stops and returns with a new prefix, beside a rogue router", async (t) => {
  t.timeout(300_000)
  startRadvd(lab, "rogue-radvd", layout.client, "2001:db8:a:bad::/64")
  // The lab starts radvd again, with the file as it is then.
  const file = `${layout.directory}/radvd.conf`
  fs.writeFileSync(file, fs.readFileSync(file, "utf8").replace(":a:1:", ":a:2:"))
  process.kill(lab.processes.pid("radvd") ?? Number.NaN, "SIGTERM")
  await expectRenumbering("2")
  t.deepEqual(listIpv4(await readAddresses(lab)), listIpv4(assigned))
})

test("no lease changes when the speaker dies and dnsmasq forgets its leases, beside a rogue server; a killed radvd is followed", async (t) => {
  t.timeout(300_000)
  const rogue = defineDhcpProgram(layout)
  const args = rogue.args.map((arg) =>
    arg.replace("192.0.2.130,192.0.2.190", "192.0.2.50,192.0.2.90").replace("dnsmasq.leases", "rogue.leases"),
  )
  lab.processes.start({
    ...rogue,
    name: "rogue-dhcp",
    namespace: layout.client.namespace,
    args: [...args, "--dhcp-authoritative", "--no-ping"],
  })
  const { node = "" } = await waitForStatus(lab, "lan", "a node", (status) => status.node !== undefined)
  await actions.powerOff(lab, node)
  await lab.processes.kill("dhcp")
  fs.rmSync(leaseFile)
  startDnsmasq("--no-ping")
  await lab.processes.kill("radvd")
  startRadvd(lab, "radvd", layout.router, "2001:db8:a:3::/64")
  await waitForStatus(lab, "lan", "the other speaker", (status) => status.node !== node)
  await pollUntil(
    "waiting for dnsmasq to list all leases",
    150_000,
    async () => listIpv4(assigned).every((address) => listLeased().includes(address)),
    200,
  )
  await expectRenumbering("3")
  t.deepEqual(listIpv4(await readAddresses(lab)), listIpv4(assigned))
})

test("a Service follows its lease to a reserved address, and the commands show it", async (t) => {
  t.timeout(300_000)
  const [old = "", reserved] = [assigned["web3"]?.[0], "192.0.2.222"]
  const { leases } = await waitForStatus(lab, "lan", "the leases", () => true)
  const mac = leases?.find(({ address }) => address === old)?.mac ?? ""
  await lab.processes.kill("dhcp")
  startDnsmasq("--no-ping", `--dhcp-host=${mac},${reserved}`)
  await pollUntil(
    "waiting for the reserved address",
    150_000,
    async () => (await readAddresses(lab))["web3"]?.[0] === reserved,
    200,
  )
  await actions.waitForHttpResponse(lab, reserved)
  t.deepEqual(listIpv4(await readAddresses(lab)), listIpv4(assigned).with(3, reserved))
  await pollUntil("waiting for the Event", 30_000, async () =>
    (await lab.kube.list("/api/v1/events")).some(({ message }) =>
      String(message).includes(`replaced ${old} with ${reserved}`),
    ),
  )
  await waitForStatus(lab, "lan", "the new lease", (status) =>
    status.leases?.some(({ address }) => address === reserved),
  )
  t.regex(await run("get", "sources"), /^lan +\S+ +1\d\/32 +2001:db8:a:3::\/64/m)
  t.regex(await run("explain", "web3"), new RegExp(`${reserved} is leased from the DHCP server 192.0.2.1 .*${mac}`))
})
