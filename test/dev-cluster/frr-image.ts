import { execFileSync } from "node:child_process"
import fs from "node:fs"
import { buildLayerTar } from "../../deploy/image/layer.ts"
import { type PlatformImage, writeArchive } from "../../deploy/image/oci.ts"

/** The FRR image that Troupe's Helm chart refers to. */
export const frrImage = "quay.io/frrouting/frr:10.5.3"

/** The programs that are needed by FRR's own scripts and by the sidecar scripts that reload FRR's configuration. */
const tools =
  "sh awk bash basename cat chmod chown cp date dirname flock grep head hostname id ip ls mkdir ps python3 readlink rm sed sleep tail touch tr vtysh"
const daemons = ["watchfrr", "zebra", "staticd", "bgpd", "bfdd"].map((daemon) => `/usr/lib/frr/${daemon}`)
const scripts = ["frrcommon.sh", "watchfrr.sh", "frr-reload.py"].map((script) => `/usr/lib/frr/${script}`)

/** Builds a substitute for FRR's image from this machine's Debian packages, with the same paths. */
export async function writeFrrImage(file: string, platform: PlatformImage["platform"]): Promise<void> {
  await writeArchive(file, frrImage, [
    { platform, layers: await buildFrrLayers(), entrypoint: ["/sbin/tini", "--"], environment: ["PATH=/usr/bin"] },
  ])
}

/** Builds the layers of that image. */
export async function buildFrrLayers(): Promise<PlatformImage["layers"]> {
  const programs = tools.split(" ").map((tool) => `/usr/bin/${tool}`)
  const libraries = new Set(
    execFileSync("ldd", [...programs, ...daemons], { encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] }).match(
      /(?<=\s)\/\S+(?= \()/g,
    ),
  )
  // Include a PAM module, because Debian's vtysh needs PAM.
  const pam = fs.globSync("/lib/*/security/pam_permit.so")
  const python = fs.realpathSync("/usr/bin/python3").replace("/bin/", "/lib/")
  const files = [...programs, ...daemons, ...scripts, ...libraries, ...pam, python, "/etc/passwd", "/etc/group"]
  const options = ["--dereference", "--mtime=@0", "--exclude=__pycache__", "--exclude=config-*", "--directory=/"]
  const tar = execFileSync("tar", ["--create", ...options, ...files.map((entry) => entry.slice(1))], {
    maxBuffer: 512 * 1024 * 1024,
  })

  const toScriptFile = (path: string, text: string) => ({ path, isExecutable: true, content: Buffer.from(text) })
  const copyProgram = (path: string) => ({ path, isExecutable: true, content: fs.readFileSync(`/${path}`) })
  const start = await buildLayerTar([
    copyProgram("bin/sh"),
    copyProgram("bin/bash"),
    toScriptFile("sbin/tini", '#!/bin/sh\nshift\nexec "$@"\n'),
    toScriptFile(
      "usr/lib/frr/docker-start",
      "#!/bin/bash\n. /usr/lib/frr/frrcommon.sh\nexec /usr/lib/frr/watchfrr $(daemon_list)\n",
    ),
    {
      path: "etc/pam.d/frr",
      content: Buffer.from("auth sufficient pam_permit.so\naccount sufficient pam_permit.so\n"),
    },
    { path: "var/tmp/frr", directoryMode: 0o755 },
    { path: "var/lib/frr", directoryMode: 0o755 },
  ])

  return [
    { description: "This image layer contains the FRR routing daemons and their dependencies.", tar },
    { description: "This image layer contains the scripts that start FRR.", tar: start },
  ]
}
