import { type Ip, parseIp } from "../protocols/ip.ts"
import type { ConfigMapData } from "./config-map-store.ts"

/**
 * The name of the ConfigMap through which the controller asks speakers whether an address is already in use.
 * The ConfigMap has these keys:
 *
 * - `request`: The controller asks the listed nodes to probe an address. The format is `ID ADDRESS NODE…`.
 * - `result-N`: Node N of that list (counted from 0) answers. The format is `ID RESULT`.
 *   The result is `free`, `off-link`, `failed`, or the MAC of the host that uses the address.
 * - `conflicts`: The controller lists the addresses that are in use, for the CLI. The format is `ADDRESS=MAC…`.
 */
export const probeConfigMap = "troupe-address-probes"

/** Asks the speakers on `nodes` whether a host already uses `address`. */
export interface AddressProbeRequest {
  readonly id: string
  readonly address: Ip
  /**
   * The nodes that probe the address.
   * Node N (from 0) writes the request ID and its result to the ConfigMap key `result-N`.
   */
  readonly nodes: readonly string[]
}

/**
 * The result of probing an address with ARP or NDP. `off-link` is inconclusive: no host replied, but the probing node is outside
 * the address's subnet. `failed` means that no probe could be sent.
 */
export type AddressProbeResult =
  | { readonly kind: "free" | "off-link" | "failed" }
  | { readonly kind: "conflict"; readonly mac: string }

const isMac = (text: string): boolean => /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/.test(text)

/**
 * Encodes the controller's entries in the ConfigMap through which it asks speakers whether an address is already in
 * use.
 */
export const encodeProbeRequest = (
  request: AddressProbeRequest | undefined,
  conflicts: ReadonlyMap<Ip, string>,
): ConfigMapData => ({
  // The address that speakers should probe by ARP or NDP, in the form `ID ADDRESS NODE...`.
  request: request === undefined ? "" : [request.id, request.address, ...request.nodes].join(" "),
  // The addresses that earlier probes found in use, each in the form `ADDRESS=MAC`.
  conflicts: Array.from(conflicts, (pair) => pair.join("=")).join(" "),
})

/** Decodes the controller's probe request. Returns undefined if there is no valid one. */
export function decodeProbeRequest(data: ConfigMapData): AddressProbeRequest | undefined {
  const [id = "", text = "", ...nodes] = (data["request"] ?? "").split(" ")
  const address = parseIp(text)
  return address && { id, address, nodes }
}

/**
 * Returns the addresses that a recent ARP or NDP probe found to be in use, each with the MAC that replied. Skips invalid
 * entries.
 */
export function decodeProbeConflicts(data: ConfigMapData): ReadonlyMap<Ip, string> {
  const conflicts = new Map<Ip, string>()
  for (const pair of (data["conflicts"] ?? "").split(" ")) {
    const [text = "", mac = ""] = pair.split("=")
    const address = parseIp(text)
    if (address !== undefined && isMac(mac)) conflicts.set(address, mac)
  }
  return conflicts
}

const getResultKey = ({ nodes }: AddressProbeRequest, node: string): string => `result-${nodes.indexOf(node)}`

/** Encodes the result of a node's ARP or NDP probe for address conflicts as a ConfigMap entry. */
export const encodeProbeResult = (
  request: AddressProbeRequest,
  node: string,
  result: AddressProbeResult,
): ConfigMapData => ({
  [getResultKey(request, node)]: `${request.id} ${result.kind === "conflict" ? result.mac : result.kind}`,
})

/**
 * Decodes the result of a node's ARP or NDP probe for address conflicts. Returns undefined if the node has not reported a valid
 * result for `request`.
 */
export function decodeProbeResult(
  data: ConfigMapData,
  request: AddressProbeRequest,
  node: string,
): AddressProbeResult | undefined {
  const [id, outcome = ""] = (data[getResultKey(request, node)] ?? "").split(" ")
  if (id !== request.id) return undefined
  if (outcome === "free" || outcome === "off-link" || outcome === "failed") return { kind: outcome }
  return isMac(outcome) ? { kind: "conflict", mac: outcome } : undefined
}
