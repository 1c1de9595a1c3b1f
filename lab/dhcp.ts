import type { LabLayout } from "./layout.ts"
import type { Program } from "./processes.ts"

/** The addresses that the lab's DHCP server leases. The nodes accept them, and no pool of the lab has them. */
const dhcpRange = "192.0.2.130,192.0.2.190"

/** Configures dnsmasq on the router, for DHCP and for names under `lan`. `options` are further arguments. The shortest lease is `2m`. */
export function defineDhcpProgram(lab: LabLayout, options: readonly string[] = [], leaseTime = "12h"): Program {
  const args = [
    // Unlike --keep-in-foreground, this also keeps the user, which a user namespace cannot change.
    "--no-daemon",
    "--conf-file=/dev/null",
    "--no-resolv",
    "--no-hosts",
    "--interface=eth0",
    "--domain=lan",
    `--dhcp-range=${dhcpRange},${leaseTime}`,
    `--dhcp-leasefile=${lab.directory}/dnsmasq.leases`,
  ]
  return { name: "dhcp", namespace: lab.router.namespace, command: "dnsmasq", args: [...args, ...options] }
}
