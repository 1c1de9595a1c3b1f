import { ipFromNumber } from "../../protocols/ip.ts"
import { boundsOf } from "../../protocols/ip-range.ts"
import type { Finding } from "../diagnosis.ts"
import type { Known } from "../known.ts"
import type { InterfaceSeen } from "../observations.ts"
import { attachedTo, interfacesOn, subnetOf } from "../subnets.ts"
import { list, silentAt } from "../words.ts"

type Fault = Omit<Finding, "effect" | "measured">

/** Finds a reason in the announcing node's own interfaces why clients cannot resolve the address. */
export function interfaceFault(known: Known, node: string, address: string): Finding | undefined {
  const fault = broadcastAddress(known, node, address) ?? unusableInterface(known, node, address)
  return fault && { ...fault, effect: silentAt([address]), measured: fault.because }
}

function broadcastAddress(known: Known, node: string, address: string): Fault | undefined {
  const subnet = subnetOf(
    address,
    attachedTo(known, node, address).flatMap(({ addresses }) => addresses),
  )
  if (subnet?.family !== "ipv4" || subnet.length > 30 || ipFromNumber(boundsOf(subnet).last, "ipv4") !== address)
    return undefined
  return {
    cause: "address-is-broadcast",
    because: `it is the broadcast address of ${subnet.text}`,
    fix: [
      {
        text: "Remove the address from the pool",
        run: `kubectl -n ${known.home} edit ipaddresspool ${known.pool?.name ?? ""}`,
      },
    ],
  }
}

function unusableInterface(known: Known, node: string, address: string): Fault | undefined {
  const names = known.announced.layer2?.interfaces ?? "all"
  const canAnswer = ({ canAnnounce, restriction }: InterfaceSeen) =>
    canAnnounce && restriction !== (address.includes(":") ? "no-link-local" : "no-broadcast")
  const selected = interfacesOn(known, node).filter(({ name }) => names === "all" || names.includes(name))
  if (names !== "all" && selected.length === 0) return missingInterface(known, node, names)
  const attached = selected.filter((link) => attachedTo(known, node, address).includes(link))
  const needed = attached.length > 0 ? attached : selected
  const [link] = needed
  if (link === undefined || needed.some(canAnswer)) return undefined
  const { name, restriction = "no-arp", master = "a bridge, bond or VRF" } = link
  const see = [{ text: `On ${node}`, run: `ip -d link show ${name}` }]
  if (restriction === "down")
    return {
      cause: "interface-down",
      because: `${name} on ${node} is down or has no carrier`,
      fix: [
        { text: "Check the cable and the switch port" },
        { text: "Until then, move the addresses", run: `troupe drain ${node}` },
      ],
      see,
    }
  if (restriction === "has-master")
    return {
      cause: "interface-is-port",
      because: `${name} on ${node} is a port of ${master}, and speakers do not answer on ports`,
      fix: [
        {
          text: `Name ${master} instead of ${name} in spec.interfaces`,
          run: `kubectl -n ${known.home} edit l2advertisements`,
        },
      ],
      see,
    }
  const problem = {
    excluded: "is excluded by the speaker's configuration",
    "no-arp": "has ARP turned off",
    "no-broadcast": "does not support broadcasts",
    "no-link-local": "has no IPv6 link-local address",
  }[restriction]
  return {
    cause: "interface-unusable",
    because: `${name} on ${node} ${problem}`,
    fix: [{ text: "Change that setting, or announce the pool on another interface or by BGP" }],
    see,
  }
}

export const missingInterface = ({ home }: Known, node: string, names: readonly string[]): Fault => ({
  cause: "interface-missing",
  because: `the elected node ${node} has no usable interface ${list(names)}`,
  why: ["The interface does not exist, or the speaker's configuration excludes it."],
  fix: [{ text: "Correct spec.interfaces", run: `kubectl -n ${home} edit l2advertisements` }],
  see: [{ text: `On ${node}`, run: "ip -br link" }],
})
