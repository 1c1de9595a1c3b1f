import { execFileSync } from "node:child_process"
import { hash } from "node:crypto"
import fs from "node:fs"
import path from "node:path"
import { getCacheDirectory } from "../../../deploy/image/cache.ts"

const init = new URL("init", import.meta.url)
/** The guest needs these modules to mount the host's files. It loads all others on demand. */
const bootModules = ["virtio_pci", "9pnet_virtio", "9p", "overlay"]

const run = (command: string, args: readonly string[], options: { cwd?: string; input?: Uint8Array } = {}) =>
  execFileSync(command, args, { ...options, stdio: "pipe", maxBuffer: 1 << 28 })

/**
 * Unpacks the newest Debian kernel package that apt knows into the cache. Installs nothing.
 * Returns a directory with `vmlinux`, `initrd` and `lib/modules`.
 * @throws if apt has no such package or cannot download it.
 */
export function prepareKernel(): string {
  const name = String(run("apt-cache", ["pkgnames", "linux-image-"]))
    .split("\n")
    .filter((name) => /^linux-image-\d[\d.+deb-]*-amd64$/.test(name))
    .sort(new Intl.Collator("en", { numeric: true }).compare)
    .at(-1)
  if (name === undefined) throw new Error("apt knows no Debian kernel for amd64. Run `apt-get update`.")
  const version = name.replace("linux-image-", "")
  const target = path.join(
    getCacheDirectory("kernels"),
    `${version}-${hash("sha256", fs.readFileSync(init)).slice(0, 8)}`,
  )
  if (fs.existsSync(target)) return target

  console.log(`Unpacking ${name} into ${target}.`)
  const directory = fs.mkdtempSync(`${target}-`)
  try {
    run(
      "sh",
      ["-ec", 'apt-get -q download "$0"; dpkg -x ./*.deb .; rm ./*.deb; [ -e lib ] || ln -s usr/lib lib', name],
      { cwd: directory },
    )
    fs.writeFileSync(`${directory}/vmlinux`, decompressKernel(fs.readFileSync(`${directory}/boot/vmlinuz-${version}`)))
    removeHardwareDrivers(`${directory}/lib/modules/${version}/kernel`)
    run("depmod", ["-b", directory, version])
    fs.writeFileSync(`${directory}/initrd`, buildInitrd(directory, version))
    fs.renameSync(directory, target)
    return target
  } finally {
    fs.rmSync(directory, { recursive: true, force: true })
  }
}

/** Extracts the ELF kernel from a bzImage (Linux x86 boot protocol 2.08). An emulated CPU would need seconds for it. */
function decompressKernel(image: Buffer): Buffer {
  const start = (image.readUInt8(0x1f1) + 1) * 512 + image.readUInt32LE(0x248)
  // The last four bytes of the payload hold the uncompressed size.
  return run("zstd", ["-qdc"], { input: image.subarray(start, start + image.readUInt32LE(0x24c) - 4) })
}

/** Hardware drivers are most of the package, and depmod would decompress each of them. */
function removeHardwareDrivers(modules: string): void {
  const drivers = fs.readdirSync(`${modules}/drivers`).filter((name) => name !== "net" && name !== "virtio")
  for (const name of [...drivers, "net/ethernet", "net/wireless", "../sound"])
    fs.rmSync(`${modules}/drivers/${name}`, { recursive: true, force: true })
}

function buildInitrd(directory: string, version: string): Buffer {
  const root = `${directory}/initramfs`
  fs.cpSync("/bin/busybox", `${root}/bin/busybox`, { dereference: true })
  fs.cpSync(init, `${root}/init`)
  fs.mkdirSync(`${root}/modules`)
  const plan = String(run("modprobe", ["-d", directory, "-S", version, "--show-depends", "-a", ...bootModules]))
  // `init` loads the modules in the order of their file names.
  for (const [index, file] of [...new Set(plan.match(/(?<=^insmod )\S+/gm))].entries())
    fs.writeFileSync(`${root}/modules/${100 + index}.ko`, run("xz", ["-dcf", file]))
  return run("sh", ["-c", "find . | busybox cpio -o -H newc"], { cwd: root })
}
