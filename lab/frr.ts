import fs from "node:fs"
import { fileURLToPath } from "node:url"
import type { Host, Layout } from "./layout.ts"
import type { Program } from "./processes.ts"
import { installed, run } from "./run.ts"

const daemons = "/usr/lib/frr"
const reloader = fileURLToPath(new URL("../daemon/frr/frr-reloader.sh", import.meta.url))

/** What Debian's packages `frr` and `frr-pythontools` bring. */
export const frrInstalled = async (): Promise<boolean> =>
  fs.existsSync(`${daemons}/frr-reload.py`) && fs.existsSync(`${daemons}/bgpd`) && (await installed("vtysh"))

/** FRR's own files and sockets, and what it shares with the speaker. */
const places = (lab: Layout, node: string) => ({
  own: `${lab.directory}/${node}-frr`,
  shared: `${lab.directory}/${node}-frr-reloader`,
})

/** FRR on that node, and what brings it to each new configuration: the containers beside a speaker. */
export async function frrPrograms(lab: Layout, { name, namespace }: Host): Promise<readonly Program[]> {
  const { own, shared } = places(lab, name)
  for (const directory of [own, shared]) fs.mkdirSync(directory, { recursive: true })
  for (const file of ["zebra.conf", "bgpd.conf", "frr.conf"]) fs.writeFileSync(`${own}/${file}`, "")
  fs.writeFileSync(`${own}/vtysh.conf`, "service integrated-vtysh-config\n")
  await run("chown", ["-R", "frr:frrvty", own])
  // FRR's user has to get there.
  fs.chmodSync(lab.directory, 0o711)
  const files = (daemon: string) => ["-f", `${own}/${daemon}.conf`, "-i", `${own}/${daemon}.pid`]
  const sockets = ["--vty_socket", own, "-z", `${own}/zserv`, "-A", "127.0.0.1", "-P", "0"]
  const daemon = (daemon: "zebra" | "bgpd", ...more: readonly string[]): Program => ({
    name: `${name}-${daemon}`,
    namespace,
    command: `${daemons}/${daemon}`,
    args: [...files(daemon), ...sockets, ...more],
  })
  return [
    daemon("zebra"),
    // It does not listen, as in MetalLB's Pods.
    daemon("bgpd", "-p", "0"),
    { name: `${name}-reloader`, ...frrReloader(shared, own) },
  ]
}

/** Brings the FRR whose sockets and files are in `own` to each new configuration in `shared`. */
export const frrReloader = (shared: string, own: string): Pick<Program, "command" | "args"> => ({
  command: "env",
  args: [`SHARED_VOLUME=${shared}`, reloader, ...["--vty_socket", "--confdir", "--rundir"].flatMap((at) => [at, own])],
})

/** The same speaker, which leaves BGP to that FRR. */
export function besideFrr(lab: Layout, speaker: Program): Program {
  const { own, shared } = places(lab, speaker.name)
  const variables = [
    "METALLB_BGP_TYPE=frr",
    `FRR_CONFIG_FILE=${shared}/frr.conf`,
    `FRR_RELOADER_PID_FILE=${shared}/reloader.pid`,
    `FRR_VTY_DIRECTORY=${own}`,
  ]
  return { ...speaker, command: "env", args: [...variables, speaker.command, ...speaker.args] }
}
