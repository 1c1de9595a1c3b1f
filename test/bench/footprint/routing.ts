// FRR's daemons, as MetalLB needs them for BFD.
import { execFileSync } from "node:child_process"
import fs from "node:fs"
import { nodeAsn, routerAsn, startProgram } from "../../support/bundled/router.ts"
import { listBfddFlags } from "../../support/frr/flags.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { apiAddress, serviceAddress } from "../../support/bundled/network.ts"
import { createCgroup, readCpuMs } from "../scale/daemon.ts"

/** Starts FRR's four daemons in one cgroup. They advertise a fixed set of addresses, with BFD at its default of 300 ms. */
export async function startFrr(node: number, services: number) {
  const directory = `/run/frr-${node}`
  const networks = Array.from({ length: services }, (_, index) => ` network ${serviceAddress(index)}/32`)
  const configs = {
    zebra: "",
    staticd: "",
    bfdd: "",
    bgpd: `router bgp ${nodeAsn}
 no bgp ebgp-requires-policy
 no bgp network import-check
 neighbor ${apiAddress} remote-as ${routerAsn}
 neighbor ${apiAddress} bfd
 address-family ipv4 unicast
${networks.join("\n")}
`,
  }

  fs.mkdirSync(directory)
  execFileSync("chown", ["frr:frrvty", directory])
  const group = createCgroup(`troupe-frr-${process.pid}-${node}`)
  const enter = `echo $$ >${group.directory}/cgroup.procs; exec ip netns exec node-${node} "$@"`

  const pids: (number | undefined)[] = []
  for (const [name, config] of Object.entries(configs)) {
    const file = `${directory}/${name}`
    fs.writeFileSync(`${file}.conf`, config)
    const source = name === "staticd" ? [] : ["-f", `${file}.conf`]
    const files = ["--vty_socket", directory, ...source, "-i", `${file}.pid`, "-z", `${directory}/zserv`]
    const more = name === "bgpd" ? ["-p", "0"] : name === "bfdd" ? listBfddFlags(directory) : []
    pids.push(startProgram("sh", "-c", enter, "sh", `/usr/lib/frr/${name}`, ...files, "-P", "0", ...more).pid)
    await pollUntil(`waiting for ${name}`, 60_000, async () => fs.existsSync(`${file}.vty`))
  }

  return {
    workingSetMib: group.workingSetMib,
    cpuMs: () => pids.reduce((sum: number, pid) => sum + readCpuMs(`/proc/${pid}`), 0),
    async stop(): Promise<void> {
      for (const pid of pids) if (pid !== undefined) process.kill(pid, "SIGKILL")
      await pollUntil("waiting for FRR to end", 60_000, async () => !pids.some((pid) => fs.existsSync(`/proc/${pid}`)))
      fs.rmdirSync(group.directory)
    },
  }
}
