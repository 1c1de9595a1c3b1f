import fs from "node:fs"
import path from "node:path"

/** Limits a process to 5% of a core. Returns a function that lifts the limit. */
export function limitCpu(pid = process.pid): () => void {
  const isV2 = fs.existsSync("/sys/fs/cgroup/cgroup.controllers")
  const root = isV2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/cpu"
  const own = (isV2 ? /^0::(.*)/m : /:cpu(?:,cpuacct)?:(.*)/).exec(fs.readFileSync("/proc/self/cgroup", "utf8"))?.[1]
  const home = path.join(root, own ?? "")
  const limited = path.join(isV2 ? root : home, `troupe-starved-${pid}`)
  const enter = (group: string) => fs.writeFileSync(path.join(group, "cgroup.procs"), String(pid))
  // systemd enables this controller only if one of its units needs it.
  if (isV2) fs.writeFileSync(path.join(root, "cgroup.subtree_control"), "+cpu")
  fs.mkdirSync(limited)
  fs.writeFileSync(path.join(limited, isV2 ? "cpu.max" : "cpu.cfs_quota_us"), "5000")
  enter(limited)
  return () => {
    enter(home)
    fs.rmdirSync(limited)
  }
}
