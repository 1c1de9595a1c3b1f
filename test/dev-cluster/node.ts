import fs from "node:fs"
import path from "node:path"
import { fileURLToPath } from "node:url"
import type { Program } from "../../lab/processes.ts"
import { pollUntil } from "../../lab/wait.ts"
import { type ClusterLayout, listAddresses, type NodeHost, selectFamilies } from "./layout.ts"
import { withParentDeathSignal } from "./process.ts"

const script = fileURLToPath(new URL("./node/node.sh", import.meta.url))

/** Returns the name of a node's cgroup. */
export const getCgroupPath = (cluster: ClusterLayout, node: string): string => `troupe-${cluster.name}-${node}`

/** Stops all processes of a node for a time, with the cgroup freezer. Blocks the caller meanwhile. */
export function freezeNode(cluster: ClusterLayout, node: string, durationMs: number): void {
  const parentV1 = /:freezer:(.*)/.exec(fs.readFileSync("/proc/self/cgroup", "utf8"))?.[1]
  const cgroup = getCgroupPath(cluster, node)
  const [file, frozen, thawed] =
    parentV1 === undefined
      ? [`/sys/fs/cgroup/${cgroup}/cgroup.freeze`, "1", "0"]
      : [`/sys/fs/cgroup/freezer${parentV1}/${cgroup}/freezer.state`, "FROZEN", "THAWED"]
  fs.writeFileSync(file, frozen)
  // A timer would not fire if this process ended meanwhile, and frozen processes cannot be killed with cgroup v1.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, durationMs)
  fs.writeFileSync(file, thawed)
}

/** Writes the CNI configuration of a dev cluster node, and returns the command that boots the node. */
export function defineNodeProgram(
  cluster: ClusterLayout,
  host: NodeHost,
  programs: { readonly kubelet: string; readonly pause: string },
  imageDirectory: string,
): Program {
  const directory = `${cluster.directory}/${host.name}`
  fs.mkdirSync(`${directory}/cni`, { recursive: true })
  fs.writeFileSync(`${directory}/cni/bridge.conflist`, JSON.stringify(buildCniConfig(cluster, host), null, 2))
  const environment = {
    NAME: host.name,
    ADDRESSES: listAddresses(cluster, host).join(","),
    NAMESPACE: host.namespace,
    CGROUP: getCgroupPath(cluster, host.name),
    DIRECTORY: cluster.directory,
    PROGRAMS: path.dirname(programs.kubelet),
    PAUSE: programs.pause,
    IMAGES: imageDirectory,
    PROXY_MODE: cluster.proxyMode,
  }
  const variables = Object.entries(environment).map(([name, value]) => `${name}=${value}`)
  // The returned command boots the dev cluster node. To stop everything on that node, kill the command's process.
  return { name: host.name, ...withParentDeathSignal("env", [...variables, script]) }
}

/** CNI configuration with one bridge per node. `network.ts` adds the routes between nodes. */
const buildCniConfig = (cluster: ClusterLayout, { podCidrs }: NodeHost) => ({
  cniVersion: "0.4.0",
  name: "pods",
  plugins: [
    {
      type: "bridge",
      bridge: "cni0",
      isGateway: true,
      // VXLAN takes 50 bytes over IPv4, and 70 over IPv6.
      mtu: cluster.isIpv6Only ? 1430 : 1450,
      // Hairpin mode lets a Pod reach itself through its own Service.
      hairpinMode: true,
      ipam: {
        type: "host-local",
        ranges: podCidrs.map((subnet) => [{ subnet }]),
        routes: selectFamilies(cluster, "0.0.0.0/0", "::/0").map((dst) => ({ dst })),
      },
    },
    { type: "portmap", capabilities: { portMappings: true } },
  ],
})

/** Removes the cgroups of all nodes, also of a cluster that was killed. It waits for killed processes to exit. */
export async function removeNodeCgroups(cluster: ClusterLayout): Promise<void> {
  const prefix = getCgroupPath(cluster, "node-")
  const search = (directory: string, isNodeCgroup: boolean): boolean => {
    try {
      const isEmpty = fs
        .readdirSync(directory, { withFileTypes: true })
        .filter((entry) => entry.isDirectory())
        .every(({ name }) => search(path.join(directory, name), isNodeCgroup || name.startsWith(prefix)))
      if (isNodeCgroup) fs.rmdirSync(directory)
      return isEmpty
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      if (code !== "ENOENT" && code !== "EBUSY") throw error
      // Other programs on this machine remove their own cgroups at any time, also during this search.
      return code === "ENOENT"
    }
  }
  await pollUntil(`waiting for the cgroups ${prefix}* to empty`, 30_000, async () => search("/sys/fs/cgroup", false))
}
