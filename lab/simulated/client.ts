import { setTimeout } from "node:timers/promises"
import type { NetworkInterface } from "../../common/host-network.ts"
import { buildArpRequestFrame, decodeArpClaim } from "../../protocols/arp/claim.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import { getIpFamily, parseIp } from "../../protocols/ip.ts"
import { decodeNdpClaim, buildSolicitationFrame } from "../../protocols/ndp/claim.ts"
import type { Environment } from "../../supervision/environment.ts"
import type { LabClient } from "../client.ts"
import type { Host } from "../layout.ts"

const retransmitMs = 25

/**
 * Returns the only interface of a simulated host.
 * @throws {Error} if it has none.
 */
export function getClientInterface(simulatedHost: Pick<Environment, "packets">): NetworkInterface {
  const interfaces = simulatedHost.packets.interfaces()
  if (!interfaces.ok || interfaces.value[0] === undefined)
    throw new Error("the simulated host has no network interface")
  return interfaces.value[0]
}

/**
 * Creates a test client that checks a Service IP only by ARP or NDP, because simulated nodes run no HTTP server.
 * @throws {Error} if the host cannot open a packet socket.
 */
export function createSimulatedClient(
  environment: Environment,
  host: Host,
  macs: ReadonlyMap<string, string>,
): LabClient {
  const { index: interfaceIndex, mac } = getClientInterface(environment)
  const neighbors = new Map<string, string>()
  const protocols = {
    ipv4: {
      name: "ARP",
      frames: "arp-claim",
      source: host.address,
      encode: buildArpRequestFrame,
      decode: decodeArpClaim,
    },
    ipv6: {
      name: "NDP",
      frames: "neighbor-advertisement",
      source: host.address6,
      encode: buildSolicitationFrame,
      decode: decodeNdpClaim,
    },
  } as const

  return {
    async request(ip, timeoutSeconds) {
      const startMs = performance.now()
      const target = parseIp(ip)
      if (target === undefined) return { ok: false, text: "not an IP address", ms: 0 }

      const { name, frames, source, encode, decode } = protocols[getIpFamily(target)]
      const reply = Promise.withResolvers<string>()
      const frame = (bytes: Uint8Array) => {
        const claim = decode(bytes)
        if (claim.ok && claim.value.ip === target) reply.resolve(formatMac(claim.value.mac))
      }
      const socket = environment.packets.open({ interfaceIndex, frames }, { frame, error: () => undefined })
      const senderIp = parseIp(source)
      if (!socket.ok || senderIp === undefined)
        throw new Error(
          "internal error: the test lab's client host cannot send ARP or NDP requests without a packet socket and a valid source IP",
        )

      let owner: string | undefined
      while (owner === undefined && performance.now() - startMs < timeoutSeconds * 1000) {
        socket.value.send(encode({ mac, senderIp, target, to: undefined }))
        owner = await Promise.race([reply.promise, setTimeout(retransmitMs, undefined)])
      }
      socket.value.close()

      const ms = performance.now() - startMs
      if (owner === undefined) {
        neighbors.delete(ip)
        return { ok: false, text: `no ${name} reply`, ms }
      }
      neighbors.set(ip, owner)
      return { ok: true, text: `${name} reply from ${macs.get(owner) ?? owner}`, ms }
    },

    getLearnedMac: async (ip) => neighbors.get(ip),
    // There is nothing to forget: the simulated client sends a new ARP or NDP request every time.
    forgetMac: async () => undefined,
  }
}
