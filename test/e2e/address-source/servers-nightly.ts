// Runs an AddressSource against each DHCP server. It needs Debian's dnsmasq-base, kea-dhcp4-server, isc-dhcp-server and udhcpd.
// The arguments select servers by name. Each runs in the namespace of a lab's router. If TROUPE_TEST_METALLB is set,
// MetalLB's `controller` from the same directory takes over at the end.
import assert from "node:assert/strict"
import fs from "node:fs"
import path from "node:path"
import type { SourceStatus } from "../../../config/address-source/source.ts"
import * as actions from "../../../lab/actions.ts"
import { defineDhcpProgram } from "../../../lab/dhcp.ts"
import { getTestLabNode, startTestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { buildLayer2Pool, buildService, systemNamespace } from "../../../lab/objects.ts"
import { isInstalled } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { advertisement, buildSource, readAddresses, waitForStatus } from "./support.ts"

const layout = createLabLayout(`servers${process.pid}`, 2)
const { directory } = layout
const [config, leases] = [`${directory}/server.conf`, `${directory}/server.leases`]

interface Server {
  readonly command: string
  /** Returns the arguments and the configuration file, for addresses from 192.0.2.FIRST. The clients renew after about 10 s. */
  readonly configure: (
    first: number,
    host?: { mac: string; address: string },
  ) => readonly [args: readonly string[], text: string]
}

const servers: Readonly<Record<string, Server>> = {
  dnsmasq: {
    command: "dnsmasq",
    configure: (first, host) => [
      defineDhcpProgram(
        layout,
        ["--dhcp-option=option:T1,10", ...(host ? [`--dhcp-host=${host.mac},${host.address}`] : [])],
        "2m",
      ).args.map((arg) =>
        arg
          .replace(/192.0.2.130,192.0.2.190/, `192.0.2.${first},192.0.2.${first + 19}`)
          .replace("dnsmasq.leases", "server.leases"),
      ),
      "",
    ],
  },
  kea: {
    command: "kea-dhcp4",
    configure: (first, host) => [
      ["-c", config],
      JSON.stringify({
        Dhcp4: {
          "interfaces-config": { interfaces: ["eth0"] },
          "lease-database": { type: "memfile", persist: false },
          "valid-lifetime": 20,
          subnet4: [
            {
              id: 1,
              subnet: "192.0.2.0/24",
              pools: [{ pool: `192.0.2.${first} - 192.0.2.${first + 19}` }],
              reservations: host ? [{ "hw-address": host.mac, "ip-address": host.address }] : [],
            },
          ],
        },
      }),
    ],
  },
  isc: {
    command: "dhcpd",
    configure: (first, host) => [
      ["-4", "-d", "--no-pid", "-cf", config, "-lf", leases, "eth0"],
      `authoritative; default-lease-time 20; max-lease-time 20; min-lease-time 20;
       subnet 192.0.2.0 netmask 255.255.255.0 { range 192.0.2.${first} 192.0.2.${first + 19}; }
       ${host ? `host reserved { hardware ethernet ${host.mac}; fixed-address ${host.address}; }` : ""}`,
    ],
  },
  udhcpd: {
    command: "udhcpd",
    configure: (first, host) => [
      ["-f", "-a", "200", config],
      `interface eth0\nstart 192.0.2.${first}\nend 192.0.2.${first + 19}\nlease_file ${leases}\npidfile ${leases}.lock\nmin_lease 20\noption lease 20\n${host ? `static_lease ${host.mac} ${host.address}\n` : ""}`,
    ],
  },
}

const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(servers)
for (const name of names) assert(await isInstalled(servers[name]?.command ?? name), `${name} is not installed`)
Object.assign(process.env, { KEA_PIDFILE_DIR: directory, KEA_LOCKFILE_DIR: directory })
const lab = await startTestLab(layout, { report: console.log }, { speakerFlags: ["--restart-time=0"] })
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => void lab.stop().then(() => process.exit(1)))

async function check(name: string, { command, configure }: Server, first: number): Promise<void> {
  const pass = (step: string) => console.log(`${name}: ${step}`)
  const restart = async (host?: Parameters<Server["configure"]>[1]) => {
    await lab.processes.kill("dhcp")
    const [args, text] = configure(first, host)
    fs.writeFileSync(config, text)
    fs.writeFileSync(leases, "")
    lab.processes.start({ name: "dhcp", namespace: layout.router.namespace, command, args })
  }
  const services = [`${name}-a`, `${name}-b`]
  const readOwn = async () => readAddresses(lab).then((all) => services.map((service) => all[service]?.[0] ?? ""))
  /** The second new expiry cannot stem from an ACK before the call. */
  const waitForRenewals = async () => {
    let last: SourceStatus = await waitForStatus(lab, name, "a status", () => true)
    for (const _ of [1, 2]) {
      const old = last.leases?.map(({ expires }) => expires)
      last = await waitForStatus(lab, name, "renewals", (now) =>
        now.leases?.every(({ expires }, i) => expires !== old?.[i]),
      )
    }
  }

  await restart()
  for (const service of services) await lab.kube.apply(buildService(service, name))
  await lab.kube.apply(buildSource(name, { dhcp: { spare: 1 } }))
  const status = await waitForStatus(
    lab,
    name,
    "three leases",
    ({ leases = [] }) => leases.length === 3 && leases.filter(({ hostname }) => hostname).length === 2,
  )
  const addresses = await readOwn()
  for (const address of addresses) await actions.waitForHttpResponse(lab, address)
  pass(`distinct leases: ${addresses.join(", ")}`)

  const { node = "" } = status
  await lab.processes.kill(node)
  await waitForStatus(lab, name, "the other speaker", (now) => now.node !== node)
  await restart()
  await waitForRenewals()
  assert.deepEqual(await readOwn(), addresses)
  pass("another node renews them, after the server has lost its leases")
  lab.startSpeaker(node)

  await lab.kube.apply(buildSource(name, { dhcp: { spare: 0, sendFromSlotMac: true } }))
  await waitForStatus(lab, name, "the spare lease to go", (now) => now.leases?.length === 2)
  await waitForRenewals()
  pass("the spare lease is gone, and renewals work from the leases' MACs")

  const host = {
    mac: status.leases?.find(({ address }) => address === addresses[0])?.mac ?? "",
    address: `192.0.2.${first + 25}`,
  }
  await restart(host)
  await pollUntil("waiting for the reserved address", 150_000, async () => (await readOwn())[0] === host.address, 500)
  assert.equal((await readOwn())[1], addresses[1])
  pass("a Service follows a reservation")
  await lab.kube.remove(buildSource(name, {}))
}

/** Two ISC servers share the clients by their MACs (RFC 3074), and the source lists neither. */
async function checkPair(): Promise<void> {
  await lab.processes.kill("dhcp")
  const pair = [
    ["primary", layout.router, layout.client, "mclt 600; split 128;"],
    ["secondary", layout.client, layout.router, ""],
  ] as const
  for (const [name, own, other, more] of pair) {
    const file = `${directory}/${name}`
    fs.writeFileSync(`${file}.leases`, "")
    fs.writeFileSync(
      `${file}.conf`,
      `authoritative; option dhcp-renewal-time 10;
       failover peer "pair" { ${name}; address ${own.address}; port 519; peer address ${other.address}; peer port 519;
         max-response-delay 10; max-unacked-updates 10; load balance max seconds 3; ${more} }
       subnet 192.0.2.0 netmask 255.255.255.0 { pool { failover peer "pair"; range 192.0.2.40 192.0.2.90; } }`,
    )
    const args = ["-4", "-d", "--no-pid", "-cf", `${file}.conf`, "-lf", `${file}.leases`, "eth0"]
    lab.processes.start({ name, namespace: own.namespace, command: "dhcpd", args })
  }
  const isNormal = async () => fs.readFileSync(`${directory}/primary.log`, "utf8").includes("Both servers normal")
  await pollUntil("waiting for the pair", 120_000, isNormal, 500)
  for (const spare of [1, 12]) {
    await lab.kube.apply(buildSource("pair", { dhcp: { spare }, pool: { autoAssign: false } }))
    await waitForStatus(lab, "pair", `${spare} leases`, ({ leases }) => leases?.length === spare)
  }
  for (const name of ["primary", "secondary"]) await lab.processes.kill(name)
  await lab.kube.remove(buildSource("pair", {}))
  console.log("isc: a failover pair gives all leases")
}

async function checkRollback(controller: string): Promise<void> {
  const before = await readAddresses(lab)
  for (const name of ["controller", "node-1"]) await lab.processes.kill(name)
  const args = [
    `KUBECONFIG=${directory}/node.kubeconfig`,
    // It needs a Pod to own its status objects.
    "METALLB_POD_NAME=speaker-node-1",
    controller,
    `--namespace=${systemNamespace}`,
    "--webhook-mode=disabled",
    "--disable-cert-rotation",
  ]
  for (const object of [...buildLayer2Pool("static", ["192.0.2.99/32"]), buildService("late", "static")])
    await lab.kube.apply(object)
  lab.processes.start({ name: "metallb", namespace: getTestLabNode(layout, "node-1").namespace, command: "env", args })
  // MetalLB first checks the Services that have addresses.
  await pollUntil("waiting for MetalLB", 120_000, async () => (await readAddresses(lab))["late"]?.length === 1, 500)
  assert.deepEqual(await readAddresses(lab), { ...before, late: ["192.0.2.99"] })
  console.log("MetalLB's controller keeps every address")
}

try {
  await lab.kube.apply(advertisement)
  for (const [index, [name, server]] of Object.entries(servers).entries())
    if (names.includes(name)) await check(name, server, 130 + 30 * index)
  if (names.includes("isc")) await checkPair()
  const metallb = process.env["TROUPE_TEST_METALLB"]
  if (metallb !== undefined) await checkRollback(path.join(path.dirname(metallb), "controller"))
  console.log("passed")
} catch (error) {
  console.log(fs.readFileSync(`${directory}/dhcp.log`, "utf8").slice(-4_000))
  throw error
} finally {
  await lab.stop()
}
