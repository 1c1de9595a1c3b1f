import { type BgpCapability, getCapabilityCode } from "./capability.ts"
import { type AfiSafi, afiSafiToFamily } from "./family.ts"
import { afi, capabilityCode, capabilityNames } from "./iana.ts"

/** Describes a capability, such as `multiprotocol: IPv6 unicast`. An unsupported one shows its registered name or number. */
export function describeCapability(capability: BgpCapability): string {
  const code = getCapabilityCode(capability)
  const name = capabilityNames[code] ?? `capability ${code}`
  const details = describeValue(capability)
  return details === "" ? name : `${name}: ${details}`
}

function describeValue(capability: BgpCapability): string {
  switch (capability.kind) {
    case "multiprotocol":
      return describeFamily(capability)
    case "extended-next-hop":
      return capability.encodings
        .map(
          (entry) =>
            `${describeFamily(entry)} by ${entry.nextHopAfi === afi.ipv6 ? "IPv6" : `AFI ${entry.nextHopAfi}`}`,
        )
        .join(", ")
    case "graceful-restart": {
      const { seconds, restarting, notifications, families } = capability
      const kept = families.map((entry) => `${describeFamily(entry)}${entry.forwarding ? " kept" : ""}`)
      return [
        `${seconds} s`,
        ...(restarting ? ["restarting"] : []),
        ...(notifications ? ["also over NOTIFICATIONs"] : []),
        ...kept,
      ].join(", ")
    }
    case "four-octet-as":
      return `AS ${capability.asn}`
    case "unknown":
      return capability.code === capabilityCode.hostName ? decodeHostName(capability.value) : ""
    case "route-refresh":
    case "enhanced-route-refresh":
    case "extended-message":
      return ""
  }
}

function describeFamily(number: AfiSafi): string {
  const family = afiSafiToFamily(number)
  if (family === undefined) return `AFI ${number.afi} SAFI ${number.safi}`
  return family === "ipv4" ? "IPv4 unicast" : "IPv6 unicast"
}

/** The value has the host name and the domain name, each after a length octet (draft-walton-bgp-hostname-capability). */
function decodeHostName(value: Uint8Array): string {
  const length = value[0] ?? 0
  const bytes = value.subarray(1, 1 + length)
  if (bytes.length < length) return ""
  // The name is shown in terminals, so only printable ASCII is kept.
  return [...bytes].map((byte) => (byte > 0x20 && byte < 0x7f ? String.fromCharCode(byte) : "?")).join("")
}
