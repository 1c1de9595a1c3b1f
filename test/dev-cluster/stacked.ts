// Helpers for a stacked control plane, in which etcd and the API server run on several nodes. They set up the etcd cluster
// and a load balancer for the API servers.
import { UserError } from "../../common/user-error.ts"
import type { Host } from "../../lab/layout.ts"
import { runProgram } from "../../lab/run.ts"
import type { ClusterLayout } from "./layout.ts"

export const apiPort = 6443

/** Maps programs to their Debian packages. These programs are needed only if the control plane runs on the nodes. */
export const stackedPackages = { conntrack: "conntrack", openssl: "openssl" }

/**
 * Runs a shell script in a host's network namespace, and returns its output.
 * @throws {UserError} if the script's last command fails.
 */
export async function runShellOnHost({ name, namespace }: Host, script: string): Promise<string> {
  // Put /usr/sbin first on the PATH. Under npm, an unrelated program named `nft` would otherwise hide the nftables tool.
  const args = ["netns", "exec", namespace, "sh", "-c", `PATH=/usr/sbin:$PATH; ${script}`]
  const { code, out, error } = await runProgram("ip", args, { timeoutMs: 30_000 })
  if (code !== 0) throw new UserError(`${name}: ${script}: ${error.trim()}`)
  return out
}

/** Acts as the control plane's load balancer: redirects new API connections from `sourceHost` to `apiServerHost`. */
export async function routeApiTraffic(cluster: ClusterLayout, sourceHost: Host, apiServerHost: Host): Promise<void> {
  const rule = `ip daddr ${cluster.controlPlane.address} tcp dport ${apiPort} dnat to ${apiServerHost.address}`
  const table = `table ip balancer { chain out { type nat hook output priority -110; ${rule}; }; }`
  await runShellOnHost(sourceHost, `nft 'add table ip balancer; flush table ip balancer; ${table}'`)
}

/** A shell command that deletes kube-proxy's rules in either mode. The firewall and the overlay stay. */
export const deleteProxyRules =
  "for table in kube-proxy nat filter mangle; do nft delete table ip $table; nft delete table ip6 $table; done; true"

/** A dead Pod's veth would answer for its address, which a new Pod gets. */
const deletePodLinks =
  "for port in $(ls /sys/class/net/cni0/brif); do ip link delete $port; done; ip neighbor flush dev cni0"

/** Clears a node's sockets, Pod links, conntrack entries and rules, as a reboot would. Killing processes leaves these behind. */
export async function resetNetworkState(host: Host): Promise<void> {
  const deleteRules = `for table in troupe troupe_avoid troupe_ping troupe_loop troupe_api; do nft delete table ip $table; nft delete table ip6 $table; done; ${deleteProxyRules}`
  await runShellOnHost(
    host,
    `ss --kill --tcp; ${deletePodLinks}; ${deleteRules}; ! command -v conntrack || conntrack --flush`,
  )
}

/** Returns the etcd flags for `host` in the etcd cluster formed by `members`. The timers keep their defaults. */
export function buildEtcdArguments(host: Host, members: readonly Host[]): readonly string[] {
  const peerUrl = ({ address }: Host) => `http://${address}:2380`
  return [
    `--name=${host.name}`,
    // Keep an etcd member that rejoins from forcing a leader election. Before etcd 3.5, this is off by default.
    "--pre-vote",
    "--listen-client-urls=http://0.0.0.0:2379",
    `--advertise-client-urls=http://${host.address}:2379`,
    `--listen-peer-urls=${peerUrl(host)}`,
    `--initial-advertise-peer-urls=${peerUrl(host)}`,
    `--initial-cluster=${members.map((member) => `${member.name}=${peerUrl(member)}`).join(",")}`,
  ]
}
