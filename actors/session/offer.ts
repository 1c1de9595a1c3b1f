import { omitUndefined } from "../../common/omit-undefined.ts"
import type { LocalCapabilities } from "../../protocols/bgp/session.ts"
import { type IpFamily, getIpFamily, parseIp } from "../../protocols/ip.ts"
import type { BgpPeerSettings } from "./messages.ts"

/** Returns the family of the TCP connection. An unnumbered session counts as IPv6, which it uses except on a /30 or /31. */
const getTransportFamily = ({ address }: BgpPeerSettings): IpFamily => {
  const ip = parseIp(address)
  return ip === undefined ? "ipv6" : getIpFamily(ip)
}

/** Returns the address families to advertise to the peer. */
export const listSessionFamilies = (settings: BgpPeerSettings): readonly IpFamily[] =>
  settings.families ?? [getTransportFamily(settings)]

/** Returns the capabilities for the OPEN to this peer. */
export function selectCapabilities(settings: BgpPeerSettings): LocalCapabilities {
  const families = listSessionFamilies(settings)
  const { gracefulRestart } = settings
  return omitUndefined({
    families,
    routeRefresh: true,
    extendedMessage: true,
    extendedNextHop: families.includes("ipv4") && getTransportFamily(settings) === "ipv6",
    gracefulRestart: gracefulRestart && { seconds: gracefulRestart.seconds },
  })
}
