import fs from "node:fs"
import { fileURLToPath } from "node:url"
import type { Host, LabLayout } from "./layout.ts"
import type { Program } from "./processes.ts"
import { isInstalled, runProgram } from "./run.ts"

const daemons = "/usr/lib/frr"
const reloader = fileURLToPath(new URL("../deploy/chart/files/frr-reloader.sh", import.meta.url))

/** Returns true if Debian's packages `frr` and `frr-pythontools` are installed. */
export const isFrrInstalled = async (): Promise<boolean> =>
  fs.existsSync(`${daemons}/frr-reload.py`) && fs.existsSync(`${daemons}/bgpd`) && (await isInstalled("vtysh"))

/** Returns a node's two FRR directories: one for FRR alone, and one that FRR's reloader shares with the speaker. */
const getFrrDirectories = (lab: LabLayout, node: string) => ({
  frrDirectory: `${lab.directory}/${node}-frr`,
  sharedDirectory: `${lab.directory}/${node}-frr-reloader`,
})

/** Prepares FRR's files for a lab node. Returns the commands that run zebra, bgpd and FRR's configuration reloader there. */
export async function defineFrrPrograms(lab: LabLayout, { name, namespace }: Host): Promise<readonly Program[]> {
  const { frrDirectory, sharedDirectory } = getFrrDirectories(lab, name)
  for (const directory of [frrDirectory, sharedDirectory]) fs.mkdirSync(directory, { recursive: true })
  for (const file of ["zebra.conf", "bgpd.conf", "frr.conf"]) fs.writeFileSync(`${frrDirectory}/${file}`, "")
  fs.writeFileSync(`${frrDirectory}/vtysh.conf`, "service integrated-vtysh-config\n")
  await runProgram("chown", ["-R", "frr:frrvty", frrDirectory])
  // The user frr must be able to traverse the directory.
  fs.chmodSync(lab.directory, 0o711)
  const getFileArguments = (daemon: string) => [
    "-f",
    `${frrDirectory}/${daemon}.conf`,
    "-i",
    `${frrDirectory}/${daemon}.pid`,
  ]
  const sockets = ["--vty_socket", frrDirectory, "-z", `${frrDirectory}/zserv`, "-A", "127.0.0.1", "-P", "0"]
  const defineDaemon = (daemon: "zebra" | "bgpd", ...more: readonly string[]): Program => ({
    name: `${name}-${daemon}`,
    namespace,
    command: `${daemons}/${daemon}`,
    args: [...getFileArguments(daemon), ...sockets, ...more],
  })
  return [
    defineDaemon("zebra"),
    // Port 0 stops bgpd from accepting incoming BGP connections, as in MetalLB's Pods.
    defineDaemon("bgpd", "-p", "0"),
    { name: `${name}-reloader`, ...defineFrrReloader(sharedDirectory, frrDirectory) },
  ]
}

/** Returns the command for FRR's reloader, which loads `frr.conf` from `sharedDirectory` into the FRR in `frrDirectory`. */
export const defineFrrReloader = (
  sharedDirectory: string,
  frrDirectory: string,
): Pick<Program, "command" | "args"> => ({
  command: "env",
  args: [
    `SHARED_VOLUME=${sharedDirectory}`,
    reloader,
    ...["--vty_socket", "--confdir", "--rundir"].flatMap((at) => [at, frrDirectory]),
  ],
})

/** Returns the speaker's command with the environment variables that make it use FRR for BGP. */
export function withFrrMode(lab: LabLayout, speaker: Program): Program {
  const { frrDirectory, sharedDirectory } = getFrrDirectories(lab, speaker.name)
  const variables = [
    "METALLB_BGP_TYPE=frr",
    `FRR_CONFIG_FILE=${sharedDirectory}/frr.conf`,
    `FRR_RELOADER_PID_FILE=${sharedDirectory}/reloader.pid`,
    `FRR_VTY_DIRECTORY=${frrDirectory}`,
  ]
  return { ...speaker, command: "env", args: [...variables, speaker.command, ...speaker.args] }
}
