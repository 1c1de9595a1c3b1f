// Whole speakers behind a managed switch, and a client with a neighbor cache. All frames are real ARP, NDP and heartbeats.
import { portProbeTimeoutMs } from "../../../actors/layer2/liveness.ts"
import type { PacketSocketApi, PacketSocketHandlers } from "../../../common/host-network.ts"
import { buildArpRequestFrame, decodeArpClaim } from "../../../protocols/arp/claim.ts"
import { respondToArp } from "../../../protocols/arp/respond.ts"
import { formatMac, parseMac } from "../../../protocols/ethernet/mac.ts"
import { getIpFamily, type Ip, ipFromBytes } from "../../../protocols/ip.ts"
import { decodeNdpClaim, buildSolicitationFrame } from "../../../protocols/ndp/claim.ts"
import { allNodesMulticast, toMulticastMac } from "../../../protocols/ndp/groups.ts"
import { respondToNdp } from "../../../protocols/ndp/respond.ts"
import type { Environment } from "../../../supervision/environment.ts"
import { type NeighborPacket, SimulatedSwitch, type SwitchOptions } from "../../../supervision/simulator/switch.ts"
import { ip } from "../announcer/objects.ts"
import { cluster, type Options } from "./cluster.ts"

export interface NetworkOptions extends Options {
  readonly switch?: SwitchOptions
  /** Who drops the replies that carry another MAC than their sender's. */
  readonly dropsStandIns?: "switch" | "client"
  /** What each node's firewall does with connections to other ports than gossip's. Behind it, these ports are open. */
  readonly firewall?: "drop" | "reject"
  /** The clients are on a second segment, `eth1`: a card with addresses, or a VLAN with the MAC of `eth0` and none. */
  readonly second?: "card" | "vlan"
}

const newClientPrefix = [2, 0xc1, 0x1e, 0]
const claimFrames = { ipv4: "arp-claim", ipv6: "neighbor-advertisement" } as const

/** Returns undefined for a heartbeat. */
function parse(frame: Uint8Array): (NeighborPacket & { readonly ip: Ip }) | undefined {
  if (frame[12] === 0x88) return undefined
  const isArp = frame[13] === 0x06
  const claim = isArp ? decodeArpClaim(frame) : decodeNdpClaim(frame)
  const mac = formatMac(claim.ok ? claim.value.mac : frame.subarray(6, 12))
  if (claim.ok) return { type: claim.value.gratuitous ? "announcement" : "reply", ip: claim.value.ip, mac }
  const target = ipFromBytes(isArp ? frame.subarray(38, 42) : frame.subarray(62, 78))
  return target && { type: "request", ip: target, mac }
}

export function switchedNetwork(seed: number, { second, dropsStandIns, firewall, ...options }: NetworkOptions) {
  const device = new SimulatedSwitch(options.switch)
  const hostsByMac = new Map<string, string>()
  /** Hosts whose port on the clients' segment keeps its carrier, and drops all frames, heartbeats, or those to the host. */
  const blocked = new Map<string, "all" | "heartbeats" | "heartbeats-in">()
  /** The ports of the connections that a firewall has denied. */
  const denied: number[] = []
  const hasLink = new Map<string, (index: number) => boolean>()
  const sent: (NeighborPacket & { readonly host: string; readonly atMs: number })[] = []

  /** The router also plays the new clients, so it needs their replies. */
  const redirectToRouter = (frame: Uint8Array): Uint8Array =>
    newClientPrefix.every((byte, i) => frame[i] === byte) ? Uint8Array.of(...mac, ...frame.subarray(6)) : frame

  function attach(host: string, environment: Environment): Environment {
    const links = environment.packets.interfaces()
    const link = links.ok ? links.value.at(-1) : undefined
    if (link === undefined) throw new Error(`${host} has no interface`)
    hostsByMac.set(formatMac(link.mac), host)

    const handlers = new Map<string, PacketSocketHandlers>()
    const open: PacketSocketApi["open"] = (at, on) => {
      if (at.interfaceIndex !== link.index) return environment.packets.open(at, on)
      const isBlocked = () => blocked.get(host) === "all" || (blocked.has(host) && at.frames === "heartbeat")
      const opened = environment.packets.open(at, { ...on, frame: (bytes) => void (isBlocked() || on.frame(bytes)) })
      if (!opened.ok) return opened
      handlers.set(at.frames, on)
      const send = (frame: Uint8Array) =>
        (!isBlocked() || blocked.get(host) === "heartbeats-in") && isForwarded(frame)
          ? opened.value.send(redirectToRouter(frame))
          : ({ ok: true, value: undefined } as const)
      return { ok: true, value: { ...opened.value, send } }
    }

    const isForwarded = (frame: Uint8Array): boolean => {
      const packet = parse(frame)
      if (packet === undefined) return true
      if (dropsStandIns === "switch" && packet.mac !== formatMac(frame.subarray(6, 12))) return false
      const atMs = environment.clock.monotonicMs()
      sent.push({ ...packet, host, atMs })
      const action = device.inspect(host, packet, atMs)
      if (typeof action === "string") return action === "forward"

      const respond = getIpFamily(packet.ip) === "ipv4" ? respondToArp : respondToNdp
      const reply = respond(
        frame,
        parseMac(action.replyMac) ?? link.mac,
        new Map([[packet.ip, "on-this-interface" as const]]),
      )
      if (reply.decision !== "reply") return true
      environment.timers.after(1, () => {
        const receiver = handlers.get(claimFrames[getIpFamily(packet.ip)])
        receiver?.frame(reply.frame)
        receiver?.allRead?.()
      })
      return false
    }

    // The simulator's TCP knows only each host's first address, and ignores links. On the second segment, no port is open.
    const connectTcp: Environment["network"]["connectTcp"] = (to, on) => {
      const number = Number(/^192\.0\.2\.24(\d)$|^fe80::(\d)%eth1$/.exec(to.address)?.findLast(Boolean))
      const peer = speakers.hosts[number - 1] ?? speakers.hosts.find((name) => speakers.addressOf(name) === to.address)
      if (firewall !== undefined && to.port !== 7946) {
        const isLocal = (peer ?? host) === host
        if (isLocal) return environment.network.connectTcp({ ...to, port: 7946 }, on)
        denied.push(to.port)
        return environment.network.connectTcp(firewall === "drop" ? { ...to, address: "10.9.9.9" } : to, on)
      }
      if (peer === undefined || to.timeoutMs !== portProbeTimeoutMs) return environment.network.connectTcp(to, on)
      const isSecond = number > 0
      const isCut = [host, peer].some(
        (each) => (isSecond && blocked.get(each) === "all") || !hasLink.get(each)?.(Number(isSecond)),
      )
      // A partition of the first segment does not affect the second, so this host's own kernel refuses in the peer's place.
      const isUnplugged = isSecond && [host, peer].some((each) => !hasLink.get(each)?.(0))
      const address = isCut ? "10.9.9.9" : speakers.addressOf(isUnplugged ? host : peer)
      return environment.network.connectTcp({ ...to, address, port: isSecond ? 9 : to.port }, on)
    }

    hasLink.set(host, (index) => {
      const now = environment.packets.interfaces()
      return now.ok && now.value[index]?.up === true
    })

    return {
      ...environment,
      packets: { ...environment.packets, open },
      network: { ...environment.network, connectTcp },
    }
  }

  const secondInterface = (n: number) => ({
    name: "eth1",
    segment: "clients",
    ...(second === "vlan"
      ? { addresses: [`fe80::${n}`], parent: "eth0" }
      : { addresses: [`fe80::1:${n}`, `192.0.2.${240 + n}`, `2001:db8::1:${n}`] }),
  })
  const speakers = cluster(seed, { ipv6: true, environmentOf: attach, ...(second && { secondInterface }), ...options })
  const interfaces = [{ name: "eth0", segment: second ? "clients" : "lan", addresses: ["10.0.0.101"] }]
  const { packets } = attach("router", speakers.sim.environment("router", { addresses: ["10.0.0.101"], interfaces }))
  const mac = parseMac([...hostsByMac.keys()][0] ?? "") ?? new Uint8Array(6)

  /** The host to which the router sends the traffic of each address. Entries do not expire. */
  const cache = new Map<Ip, string | undefined>()
  /** The hosts to which the cache has changed. Each change resets the open connections. */
  const moves: (string | undefined)[] = []
  let clients = 0
  let replies: (string | undefined)[] = []

  const onClaim = (frame: Uint8Array) => {
    const packet = parse(frame)
    if (dropsStandIns === "client" && packet?.mac !== formatMac(frame.subarray(6, 12))) return
    const host = packet && hostsByMac.get(device.resolveDestination(packet.ip, packet.mac) ?? "")
    if (packet?.type === "reply") replies.push(host)
    else if (packet !== undefined) {
      if (cache.has(packet.ip) && cache.get(packet.ip) !== host) moves.push(host)
      cache.set(packet.ip, host)
    }
  }
  const [socket] = Object.values(claimFrames).map((frames) => {
    const opened = packets.open({ interfaceIndex: 2, frames }, { frame: onClaim, error: () => undefined })
    if (!opened.ok) throw new Error(opened.error.message)
    opened.value.joinGroup(toMulticastMac(allNodesMulticast))
    return opened.value
  })

  return {
    ...speakers,
    blocked,
    denied,
    cache,
    moves,
    sent,
    /** Returns the hosts whose MACs answer one request within 10 ms. The cache is not updated. */
    async resolve(target: Ip, from: "router" | "new client" = "router"): Promise<readonly (string | undefined)[]> {
      replies = []
      const sender = from === "router" ? mac : Uint8Array.of(...newClientPrefix, ++clients >> 8, clients)
      socket?.send(
        getIpFamily(target) === "ipv4"
          ? buildArpRequestFrame({ mac: sender, target, to: undefined, senderIp: ip("10.0.0.101") })
          : buildSolicitationFrame({ mac: sender, target, to: undefined, senderIp: ip("fe80::101") }),
      )
      await speakers.sim.runFor(10)
      return replies
    },
  }
}
