// `npm run test:kernel [-- AVA ARGUMENTS]`: runs tests under Debian's kernel in QEMU. See README.md.
import { execFileSync, spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import { prepareKernel } from "./guest/kernel.ts"
import { stagedName, stageProject } from "./guest/stage.ts"

/** Arguments of ava, one list for each run. The second has the integration tests that some host kernels skip. */
const defaultRuns = [
  ["test/kernel"],
  [
    "--match=*VRF*",
    "--match=*VLAN*",
    "test/integration/actors/bfd/shared-ports.test.ts",
    "test/integration/actors/layer2/layer2.test.ts",
    "test/integration/actors/session/transport.test.ts",
    "test/integration/actors/speaker/bfd-peers.test.ts",
    "test/integration/differential/frr-mode.test.ts",
  ],
]
const packageByProgram = {
  "qemu-system-x86_64": "qemu-system-x86",
  busybox: "busybox-static",
  depmod: "kmod",
  xz: "xz-utils",
  zstd: "zstd",
  ip: "iproute2",
  ping: "iputils-ping",
  curl: "curl",
  ipvsadm: "ipvsadm",
}
const timeoutMs = 90 * 60_000

// Debian's package `busybox` needs libraries that the initrd lacks.
const isDynamic = spawnSync("ldd", ["/bin/busybox"]).status === 0
const missing = Object.entries(packageByProgram).filter(
  ([program]) => spawnSync(program, ["--help"]).error !== undefined || (program === "busybox" && isDynamic),
)
if (missing.length > 0 || process.arch !== "x64") {
  console.error("The kernel tests need Debian on amd64.")
  if (missing.length > 0) console.error(`Run: apt-get install ${missing.map(([, name]) => name).join(" ")}`)
  process.exit(1)
}

const job = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-kernel-"))
try {
  const kernel = prepareKernel()
  await stageProject(path.resolve(import.meta.dirname, "../.."), `${job}/project`)
  execFileSync("tar", ["-cf", "project.tar", "project"], { cwd: job })
  fs.writeFileSync(
    `${job}/script`,
    guestScript(kernel, process.argv.length > 2 ? [process.argv.slice(2)] : defaultRuns),
  )
  process.exitCode = await boot(kernel)
} finally {
  fs.rmSync(job, { recursive: true, force: true })
}

function guestScript(kernel: string, runs: readonly (readonly string[])[]): string {
  const quote = (text: string) => `'${text.replaceAll("'", "'\\''")}'`
  const ava = [process.execPath, "node_modules/ava/entrypoints/cli.js", "--no-color"]
  return [
    `export HOME=/root CI=true TERM=xterm PATH=${quote(path.dirname(process.execPath))}:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin`,
    "stty -onlcr <&1",
    // FRR rejects the default host name, "(none)".
    "busybox hostname guest",
    "mkdir -p /lib/modules",
    `mount --bind ${quote(`${kernel}/lib/modules`)} /lib/modules`,
    "uname -sr",
    "tar -xf /run/job/project.tar -C /run",
    "cd /run/project",
    "sh test/kernel/guest/preload.sh",
    `node ${stagedName("test/kernel/guest/warm-up.ts")}`,
    "code=0",
    ...runs.map((args) => `${[...ava, ...args.map(stagedName)].map(quote).join(" ")} || code=1`),
    "exit $code",
  ].join("\n")
}

/** Boots the guest with its console on standard output. Returns the exit code of the guest's script. */
async function boot(kernel: string): Promise<number> {
  const share = (tag: string, directory: string) =>
    `local,mount_tag=${tag},path=${directory.replaceAll(",", ",,")},security_model=none,multidevs=remap`
  const options = [
    ["-accel", "tcg", "-cpu", "Nehalem", "-m", "3072"],
    // One instruction takes one nanosecond and idle time is skipped, so the host's load does not change guest time.
    ["-icount", "shift=0,sleep=off"],
    ["-nodefaults", "-nic", "none", "-display", "none", "-no-reboot", "-serial", "stdio"],
    ["-virtfs", `${share("host", "/")},readonly=on`, "-virtfs", share("job", job)],
    ["-kernel", `${kernel}/vmlinux`, "-initrd", `${kernel}/initrd`],
    [
      "-append",
      "console=ttyS0 loglevel=1 panic=-1 mitigations=off norandmaps cryptomgr.notests init_on_alloc=0 tsc=reliable",
    ],
  ]
  const qemu = spawn("qemu-system-x86_64", options.flat(), {
    stdio: ["ignore", "inherit", "inherit"],
    timeout: timeoutMs,
  })
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => qemu.kill())
  await once(qemu, "exit")
  if (fs.existsSync(`${job}/exit-code`)) return fs.readFileSync(`${job}/exit-code`, "utf8") === "0\n" ? 0 : 1
  console.error("The guest stopped before the tests had finished.")
  return 1
}
