/** Address families. All constants in this file come from the kernel's headers, and are the same on x86-64 and arm64. */
export const addressFamily = { ipv4: 2, ipv6: 10, netlink: 16, packet: 17 } as const
export const socketType = { stream: 1, datagram: 2, raw: 3, nonBlocking: 0x800, closeOnExec: 0x80000 } as const
export const socketLevel = { ip: 0, socket: 1, tcp: 6, ipv6: 41, packet: 263, netlink: 270 } as const
export const socketOption = {
  reuseAddress: 2,
  receiveBuffer: 8,
  priority: 12,
  bindToDevice: 25,
  attachFilter: 26,
  forceSendBuffer: 32,
  mark: 36,
  memoryInfo: 55,
} as const
export const packetOption = {
  addMembership: 1,
  dropMembership: 2,
  statistics: 6,
  qdiscBypass: 20,
  ignoreOutgoing: 23,
} as const
export const packetMembership = { multicast: 0, promiscuous: 1, "all-multicast": 2 } as const
export const ipv4Option = { typeOfService: 1, ttl: 2, packetInfo: 8, receiveTtl: 12, minimumTtl: 21 } as const
/** The Type of Service or Traffic Class octet for DSCP CS6, which routing protocols use (RFC 4594 §3.2). */
export const internetworkControl = 0xc0
export const ipv6Option = {
  unicastHops: 16,
  multicastHops: 18,
  multicastLoop: 19,
  joinGroup: 20,
  leaveGroup: 21,
  only: 26,
  receivePacketInfo: 49,
  packetInfo: 50,
  receiveHopLimit: 51,
  hopLimit: 52,
  trafficClass: 67,
  minimumHopCount: 73,
} as const
export const tcpOption = {
  info: 11,
  md5Signature: 14,
  thinLinearTimeouts: 16,
  userTimeout: 18,
  maxRetransmitMs: 44,
} as const
export const messageFlag = { doNotWait: 0x40, noSignal: 0x4000 } as const
export const socketProtocol = { icmpv6: 58 } as const
/** The EtherTypes to which packet sockets bind. `all` (ETH_P_ALL) also matches outgoing frames. */
export const etherType = { all: 0x0003, ipv4: 0x0800, arp: 0x0806, ipv6: 0x86dd, heartbeat: 0x88b5 } as const
export const schedulingPolicy = { ordinary: 0, roundRobin: 2 } as const
/** The resource number of RLIMIT_RTTIME, which limits the CPU time of a real-time thread. See getrlimit(2). */
export const rlimitRttime = 15
export const pollEvent = { in: 1 } as const

/** Negated error numbers, as the functions of `system-calls.ts` return them. */
export const errno = {
  noEntry: -2,
  noProcess: -3,
  intr: -4,
  again: -11,
  noMemory: -12,
  exists: -17,
  noDevice: -19,
  badDescriptor: -9,
  invalid: -22,
  tooManyFiles: -24,
  messageSize: -90,
  noProtocolOption: -92,
} as const

export const netlinkRoute = 0
export const netlinkNetfilter = 12
export const netlinkOption = { strictCheck: 12 } as const
export const netlinkGroup = { link: 1, ipv4Address: 0x10, ipv6Address: 0x100 } as const
export const netlinkFlag = {
  request: 1,
  dump: 0x300,
  dumpInterrupted: 0x10,
  replace: 0x100,
  exclusive: 0x200,
  create: 0x400,
} as const
export const netlinkType = {
  error: 2,
  done: 3,
  newLink: 16,
  delLink: 17,
  getLink: 18,
  newAddress: 20,
  delAddress: 21,
  getAddress: 22,
  newRoute: 24,
  delRoute: 25,
  getRoute: 26,
  newNeighbor: 28,
  getNeighbor: 30,
  newRule: 32,
  delRule: 33,
  getRule: 34,
} as const
export const linkAttribute = { address: 1, name: 3, mtu: 4, master: 10, info: 18 } as const
export const linkInfoAttribute = { kind: 1 } as const
export const addressAttribute = { address: 1, local: 2, flags: 8 } as const
export const routeAttribute = {
  destination: 1,
  source: 2,
  inInterface: 3,
  outInterface: 4,
  gateway: 5,
  priority: 6,
  multipath: 9,
  table: 15,
  via: 18,
} as const
export const routeType = { unicast: 1, local: 2, blackhole: 6, unreachable: 7, prohibit: 8 } as const
export const ruleAttribute = {
  source: 2,
  priority: 6,
  suppressPrefixLength: 14,
  table: 15,
  protocol: 21,
} as const
export const ruleAction = { toTable: 1 } as const
export const neighborAttribute = { destination: 1, linkLayerAddress: 2, cacheInfo: 3 } as const
export const neighborFlag = { router: 0x80 } as const
export const neighborState = {
  incomplete: 1,
  reachable: 2,
  stale: 4,
  delay: 8,
  probe: 0x10,
  failed: 0x20,
  noarp: 0x40,
  permanent: 0x80,
} as const
export const linkFlag = { up: 1, broadcast: 2, loopback: 8, noArp: 0x80, lowerUp: 0x10000 } as const
export const addressFlag = { dadFailed: 8, deprecated: 0x20, tentative: 0x40 } as const
