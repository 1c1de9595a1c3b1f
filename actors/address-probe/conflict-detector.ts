import type { NetworkInterface } from "../../common/host-network.ts"
import type { AddressProbeResult } from "../../config/address-probes.ts"
import { buildArpRequestFrame } from "../../protocols/arp/claim.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import { getIpFamily, type Ip, parseIp } from "../../protocols/ip.ts"
import { buildSolicitationFrame } from "../../protocols/ndp/claim.ts"
import { parsePrefix, prefixContains } from "../../protocols/prefix.ts"
import type { Actor } from "../../supervision/actor.ts"
import type { Environment } from "../../supervision/environment.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import { compileInterfacePattern, decideInterfaceUse } from "../layer2/selection.ts"
import { sleepInProbe } from "../probe/context.ts"
import { openClaimSocket } from "../probe/resolver.ts"

/** The configuration of the thread that checks by ARP or NDP whether an address is already in use. */
export interface ConflictDetectorConfig {
  /** A regular expression in Go's syntax for the names of interfaces that are not probed. */
  readonly excludeInterfaces?: string
}

/** Asks whether another device on this node's local networks already uses `address`. The reply takes at most about a second. */
export interface DetectConflictRequest {
  readonly kind: "detect"
  readonly address: Ip
  readonly replyTo: ActorRef<AddressProbeResult>
}

/** The delay after each probe. It limits a node to three probes per second, because switches rate-limit ARP. */
const intervalMs = 340
const maxInterfaces = 3

/**
 * Detects address conflicts as in RFC 5227 §2.1.1 and RFC 4862 §5.4, with fewer probes and shorter waits. It does not share
 * the rate limit of `troupe diagnose`, whose queue can be longer than the controller waits.
 */
export const conflictDetectorActor: Actor<ConflictDetectorConfig, ConflictDetectorConfig, DetectConflictRequest> = {
  kind: "conflict-detector",
  start: (config) => config,
  async receive(config, { address, replyTo }, context) {
    context.send(replyTo, await detect(address, config, context.environment))
    return config
  },
}

async function detect(
  address: Ip,
  config: ConflictDetectorConfig,
  environment: Environment,
): Promise<AddressProbeResult> {
  const exclude = compileInterfacePattern("excludeInterfaces", config.excludeInterfaces)
  const interfaces = environment.packets.interfaces()
  if (!exclude.ok || !interfaces.ok) return { kind: "failed" }
  const protocol = getIpFamily(address) === "ipv4" ? "arp" : "ndp"
  const usable = interfaces.value.filter(
    (link) => !link.loopback && decideInterfaceUse(link, exclude.value).decision[protocol],
  )
  // Check this node's own addresses first, because a host does not answer its own ARP or NDP probes.
  const owner = usable.find(({ addresses }) => addresses.some((own) => parseIp(own.address) === address))
  if (owner !== undefined) return { kind: "conflict", mac: formatMac(owner.mac) }
  const onLink = usable.filter((link) => isOnLink(link, address))
  const links = (onLink.length > 0 ? onLink : usable).slice(0, maxInterfaces)
  let result: AddressProbeResult = { kind: "failed" }
  for (const [index, link] of (links.length === 1 ? [...links, ...links] : links).entries()) {
    const probed = await probe(link, address, index >= links.length, environment)
    if (probed.kind === "conflict") return probed
    if (probed.kind === "free") result = { kind: onLink.length > 0 ? "free" : "off-link" }
  }
  return result
}

const isOnLink = ({ addresses }: NetworkInterface, target: Ip): boolean =>
  addresses.some(({ address, prefixLength }) => {
    const subnet = parsePrefix(`${address}/${prefixLength}`)
    return subnet !== undefined && prefixContains(subnet, target)
  })

async function probe(
  link: NetworkInterface,
  address: Ip,
  isRetry: boolean,
  environment: Environment,
): Promise<AddressProbeResult> {
  let result: AddressProbeResult = { kind: "free" }
  const socket = openClaimSocket(environment, link, getIpFamily(address), ({ ip, mac }) => {
    if (ip === address) result = { kind: "conflict", mac: formatMac(mac) }
  })
  if (!socket.ok) return { kind: "failed" }
  const sent = socket.value.send(buildProbeFrame(link, address, isRetry))
  await sleepInProbe(environment, intervalMs)
  socket.value.close()
  return sent.ok ? result : { kind: "failed" }
}

/**
 * Builds an ARP or NDP probe. The first IPv6 probe is a duplicate address detection (DAD) message. Some hosts ignore DAD, so a
 * retry is an ordinary Neighbor Solicitation.
 */
function buildProbeFrame({ mac, addresses }: NetworkInterface, target: Ip, isRetry: boolean): Uint8Array {
  if (getIpFamily(target) === "ipv4") return buildArpRequestFrame({ mac, senderIp: undefined, target, to: undefined })
  const linkLocal = isRetry ? addresses.find(({ address }) => address.startsWith("fe80:")) : undefined
  const senderIp = parseIp(linkLocal?.address ?? "") ?? ("::" as Ip)
  return buildSolicitationFrame({ mac, senderIp, target, to: undefined })
}
