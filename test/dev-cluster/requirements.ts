import fs from "node:fs"
import { isInstalled } from "../../lab/run.ts"
import { findMissingPrerequisite } from "./programs/build.ts"

/** The programs and files that the development cluster needs, with the Debian package that provides each. */
const packages = {
  ip: "iproute2",
  curl: "curl",
  nsenter: "util-linux",
  etcd: "etcd-server",
  containerd: "containerd",
  runc: "runc",
  nft: "nftables",
  iptables: "iptables",
  bird: "bird2",
  "/usr/lib/cni/bridge": "containernetworking-plugins",
}

/** With cgroup v2, only the host's root cgroup can both hold processes and delegate controllers. It alone has no type. */
const isCgroupRootBusy = (): boolean =>
  fs.existsSync("/sys/fs/cgroup/cgroup.type") && fs.readFileSync("/sys/fs/cgroup/cgroup.procs", "utf8") !== ""

/**
 * Returns what this machine lacks to run the development cluster, such as "needs root", or undefined. `extraPrograms` lists
 * additional required programs with their Debian packages.
 */
export async function findMissingRequirements(
  extraPrograms: Readonly<Record<string, string>> = {},
): Promise<string | undefined> {
  if (process.platform !== "linux") return "needs Linux"
  if (process.getuid?.() !== 0) return "needs root"
  if (isCgroupRootBusy()) return "needs the host's cgroups: start this container with --cgroupns=host"
  // Without it, a Pod gets no answer from a Service whose endpoint is on the same node.
  if (!fs.existsSync("/proc/sys/net/bridge")) return "needs a kernel module: run modprobe br_netfilter"
  const missing: string[] = []
  for (const [requirement, inPackage] of Object.entries({ ...packages, ...extraPrograms })) {
    const exists = requirement.startsWith("/") ? fs.existsSync(requirement) : await isInstalled(requirement)
    if (!exists) missing.push(inPackage)
  }
  if (missing.length > 0) return `needs the Debian packages ${missing.join(" ")}`
  if (!(await isInstalled("kubectl"))) return "needs kubectl 1.24 or newer, which Debian 12 does not have"
  return findMissingPrerequisite()
}
