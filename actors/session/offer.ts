import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ConfiguredBgpCapabilities } from "../../protocols/bgp/session.ts"
import { type IpFamily, getIpFamily, parseIp } from "../../protocols/ip.ts"
import type { BgpPeerSettings } from "./messages.ts"

/** Returns the family of the TCP connection. Unnumbered sessions use IPv6. */
const getTransportFamily = ({ address }: BgpPeerSettings): IpFamily => {
  const ip = parseIp(address)
  return ip === undefined ? "ipv6" : getIpFamily(ip)
}

/** Returns the address families to advertise to the peer. */
export const listBgpSessionIpFamilies = (settings: BgpPeerSettings): readonly IpFamily[] =>
  settings.families ?? [getTransportFamily(settings)]

/** Returns the capabilities for the OPEN to this peer. */
export function selectBgpCapabilities(settings: BgpPeerSettings): ConfiguredBgpCapabilities {
  const families = listBgpSessionIpFamilies(settings)
  const { gracefulRestart } = settings
  return omitUndefined({
    families,
    routeRefresh: true,
    extendedMessage: true,
    extendedNextHop: families.includes("ipv4") && getTransportFamily(settings) === "ipv6",
    gracefulRestart: gracefulRestart && { seconds: gracefulRestart.seconds },
  })
}
