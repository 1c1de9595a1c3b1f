import { execFile } from "node:child_process"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import { childEnvironment } from "../../support/child-environment.ts"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"

const test = requires(namespaces, "unshare")
const programPath = fileURLToPath(new URL("./hand-over-program.ts", import.meta.url))

/** Each interface has one address. The program connects to that address, which is then the source too. */
const addresses = {
  local: "fe80::1/64 nodad",
  pair: "192.0.2.1/31",
  small: "192.0.2.5/30",
  named: "192.0.2.9/31 label named:bgp",
  down: "fe80::2/64 nodad",
  lan: "198.51.100.1/24",
}

async function listAwaited(neighbors: readonly object[], ...endpoints: readonly string[]): Promise<string> {
  const links = Object.entries(addresses).map(
    ([name, address]) => `ip link add name ${name} type veth peer name ${name}-end
    ip link set dev ${name} up; ip link set dev ${name}-end up; ip address add ${address} dev ${name}`,
  )
  const script = `ip link set lo up; ${links.join("\n")}; exec "$0" "$@"`
  const program = [process.execPath, programPath, JSON.stringify(neighbors)]
  const args = ["--net", "sh", "-ec", script, ...program, ...endpoints]
  return (await promisify(execFile)("unshare", args, { env: childEnvironment })).stdout
}

test("a speaker awaits the unnumbered peers with which frr-k8s had a session", async (t) => {
  const neighbors = Object.keys(addresses).map((name) => ({ interface: name, port: 1790 }))
  // The connection on the LAN stands for that of a CNI.
  const endpoints = ["fe80::1%local", "192.0.2.1", "192.0.2.5", "198.51.100.1"].map((host) => `${host},1790`)
  t.is(await listAwaited(neighbors, ...endpoints), "local pair small")
})

test("a speaker awaits an unnumbered peer whose interface has an address with a label", async (t) => {
  const neighbors = ["named", "absent"].map((name) => ({ interface: name, port: 1790 }))
  t.is(await listAwaited(neighbors, "192.0.2.9,1790"), "named")
})

test("a speaker awaits a peer that has opened the connection itself", async (t) => {
  t.is(await listAwaited([{ address: "198.51.100.1", port: 1790 }], "198.51.100.1,179"), "198.51.100.1")
})
