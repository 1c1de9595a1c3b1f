import fs from "node:fs"
import { setTimeout } from "node:timers/promises"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { getCgroupPath } from "../../dev-cluster/node.ts"

/** With `fence`, a cluster handles a lost node within this time, even if etcd must elect a leader. */
const slotMs = 4_000
/** Each weight is given in two units: autogroups and cgroup v2 take a nice value, and cgroup v1 takes shares. */
const weights = { usual: { nice: 0, shares: 1024 }, highest: { nice: -20, shares: 88_761 } }
type Weight = typeof weights.usual

let lastSlot: Promise<unknown> = Promise.resolve()

/**
 * Loses a node while no other cluster does. Real nodes have their own processors, but here all clusters share a few, and
 * killing a node takes CPU time too. During a cluster's time slot, the scheduler prefers its surviving nodes and its control
 * plane. Weights inside a node do not change, so Troupe gets no advantage over kubelet or kube-proxy.
 *
 * Returns the time at which `loseNode` was called.
 */
export function loseExclusively(
  cluster: DevCluster,
  lostNode: string,
  loseNode: () => Promise<unknown>,
): Promise<number> {
  const slot = lastSlot.then(async () => {
    setWeight(cluster, lostNode, weights.highest)
    const lostMs = performance.now()
    try {
      await Promise.all([loseNode(), setTimeout(slotMs)])
      return lostMs
    } finally {
      setWeight(cluster, lostNode, weights.usual)
    }
  })
  lastSlot = slot.catch(() => undefined)
  return slot
}

function setWeight(cluster: DevCluster, lostNode: string, { nice, shares }: Weight): void {
  const { layout, processes } = cluster
  const controlPlane = [layout.controlPlane, ...layout.nodes].flatMap(({ name }) =>
    name === lostNode ? [] : cluster.listControlPlanePrograms(name),
  )
  // Each program of the control plane has an autogroup of its own (sched(7)). The clients are in the autogroup of this process.
  for (const pid of [process.pid, ...controlPlane.map(({ name }) => processes.pid(name))])
    if (fs.existsSync(`/proc/${pid}/autogroup`)) fs.writeFileSync(`/proc/${pid}/autogroup`, String(nice))
  const parentV1 = /:cpu(?:,cpuacct)?:(.*)/.exec(fs.readFileSync("/proc/self/cgroup", "utf8"))?.[1]
  for (const { name } of layout.nodes) {
    if (name === lostNode) continue
    const ofNode = getCgroupPath(layout, name)
    if (parentV1 === undefined) fs.writeFileSync(`/sys/fs/cgroup/${ofNode}/cpu.weight.nice`, String(nice))
    else fs.writeFileSync(`/sys/fs/cgroup/cpu${parentV1}/${ofNode}/cpu.shares`, String(shares))
  }
}
