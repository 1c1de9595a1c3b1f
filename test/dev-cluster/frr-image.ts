import { execFileSync } from "node:child_process"
import fs from "node:fs"
import { buildLayerTar } from "../../deploy/image/layer.ts"
import { type PlatformImage, writeArchive } from "../../deploy/image/oci.ts"
import { packPrograms } from "./host-image.ts"

/** Returns the version of this machine's FRR, such as `8.4.4`. */
export function readFrrVersion(): string {
  const text = execFileSync("/usr/lib/frr/bgpd", ["--version"], { encoding: "utf8" })
  const version = /version (\d[\d.]*)/.exec(text)?.[1]
  if (version === undefined) throw new Error(`bgpd names no version: ${text}`)
  return version
}

const repository = "troupe.invalid/frr"

/** Returns the name of the image with this machine's FRR. Its tag is the version that it has. */
export const getFrrImage = (): string => `${repository}:${readFrrVersion()}`

/** Returns the Helm option that puts that image into the value `key`, which has a repository and a tag. */
export const setFrrImage = (key = "speaker.frr.image"): string =>
  `--set=${key}.repository=${repository},${key}.tag=${readFrrVersion()}`

/** The programs that are needed by FRR's own scripts and by the sidecar scripts that reload FRR's configuration. */
const tools =
  "sh awk bash basename cat chmod chown cp date dirname flock grep head hostname id install ip ls mkdir mv ps python3 readlink rm sed sleep tail touch tr vtysh"
const daemons = ["watchfrr", "mgmtd", "zebra", "staticd", "bgpd", "bfdd"].map((daemon) => `/usr/lib/frr/${daemon}`)
const scripts = ["frrcommon.sh", "watchfrr.sh", "frr-reload.py"].map((script) => `/usr/lib/frr/${script}`)

/** Builds a substitute for FRR's image from this machine's Debian packages, with the same paths. */
export async function writeFrrImage(file: string, platform: PlatformImage["platform"]): Promise<void> {
  await writeArchive(file, getFrrImage(), [
    { platform, layers: await buildFrrLayers(), entrypoint: ["/sbin/tini", "--"], environment: ["PATH=/usr/bin"] },
  ])
}

/** Builds the layers of that image. */
export async function buildFrrLayers(): Promise<PlatformImage["layers"]> {
  // FRR 8 has no mgmtd.
  const programs = [...tools.split(" ").map((tool) => `/usr/bin/${tool}`), ...daemons.filter(fs.existsSync)]
  // Include a PAM module, because Debian's vtysh needs PAM.
  const pam = fs.globSync("{/lib,/usr/lib}/*/security/pam_permit.so")
  const yang = fs.globSync("/usr/share/yang")
  const python = fs.realpathSync("/usr/bin/python3").replace("/bin/", "/lib/")

  const toScriptFile = (path: string, text: string) => ({ path, isExecutable: true, content: Buffer.from(text) })
  const copyProgram = (path: string, from = `/${path}`) => ({
    path,
    isExecutable: true,
    content: fs.readFileSync(from),
  })
  const start = await buildLayerTar([
    copyProgram("bin/sh"),
    copyProgram("bin/bash"),
    copyProgram("sbin/tini", "/usr/bin/tini"),
    toScriptFile(
      "usr/lib/frr/docker-start",
      "#!/bin/bash\n. /usr/lib/frr/frrcommon.sh\nexec /usr/lib/frr/watchfrr $(daemon_list)\n",
    ),
    {
      path: "etc/pam.d/frr",
      content: Buffer.from("auth sufficient pam_permit.so\naccount sufficient pam_permit.so\n"),
    },
    { path: "tmp", directoryMode: 0o1777 },
    { path: "run/frr", directoryMode: 0o755 },
    { path: "var/tmp/frr", directoryMode: 0o755 },
    { path: "var/lib/frr", directoryMode: 0o755 },
  ])

  return [
    packPrograms(programs, [...scripts, ...pam, ...yang, python]),
    { description: "This image layer contains the scripts that start FRR.", tar: start },
    // FRR 10 has its sockets in /run/frr, and the Pods mount /var/run/frr.
    {
      description: "the link /var/run",
      tar: execFileSync("tar", ["--create", "--mtime=@0", "--directory=/", "var/run"]),
    },
  ]
}
