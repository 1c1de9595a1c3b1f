/** The kernel's defaults of the settings that distributions, Docker and CNIs change. */
const interfaceDefaults = {
  rp_filter: 0,
  src_valid_mark: 0,
  accept_local: 0,
  route_localnet: 0,
  promote_secondaries: 0,
  proxy_arp: 0,
  arp_accept: 0,
  arp_announce: 0,
  arp_filter: 0,
  arp_ignore: 0,
  arp_notify: 0,
  accept_redirects: 1,
  send_redirects: 1,
}

/**
 * The settings for each new network namespace, which would otherwise inherit the machine's IPv4 settings. Ubuntu turns on
 * `rp_filter`, and Docker forwarding. Forwarding comes first, because a change of it resets others.
 */
export const namespaceSysctls: Readonly<Record<string, number>> = Object.fromEntries([
  ["net.ipv4.ip_forward", 0],
  ...["all", "default", "lo"].flatMap((device) =>
    Object.entries(interfaceDefaults).map(([name, value]) => [`net.ipv4.conf.${device}.${name}`, value]),
  ),
])
