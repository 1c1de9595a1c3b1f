import type { ExecutionContext } from "ava"
import type { Socket } from "node:net"
import { setTimeout as sleep } from "node:timers/promises"
import { encodeTcpMd5Key } from "../../../io/tcp-options.ts"
import { explainConnectTimeout, parseTcpExt } from "../../../io/tcp-counters.ts"
import { listenTcpWithOptions, prepareTcp, type KeyedListener, type TcpDestination } from "../../../io/tcp-socket.ts"
import { linux } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { eventually } from "../../support/until.ts"

const test = requires(linux)

/** Returns the result of a connection attempt within the time: connected, an error code, or none. */
function tryTo(t: ExecutionContext, to: TcpDestination, withinMs: number): Promise<string> {
  const prepared = prepareTcp(to)
  if (!prepared.ok) return Promise.resolve(prepared.error.message)
  const { socket, host } = prepared.value
  t.teardown(() => socket.destroy())
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(`silence: ${prepared.value.explain() ?? ""}`), withinMs)
    const ends = (what: string) => {
      clearTimeout(timer)
      resolve(what)
    }
    socket.once("connect", () => ends("connected"))
    socket.once("error", (error: NodeJS.ErrnoException) => ends(error.code ?? error.message))
    socket.connect({ host, port: to.port })
  })
}

async function listener(t: ExecutionContext, address: string): Promise<KeyedListener> {
  const listening = await listenTcpWithOptions({ address, port: 0 })
  if (!listening.ok) throw new Error(listening.error.message)
  const accepted = new Set<Socket>()
  listening.value.server.on("connection", (socket) => {
    accepted.add(socket)
    socket.on("error", () => {})
    socket.end("hello")
  })
  t.teardown(() => {
    for (const socket of accepted) socket.destroy()
    listening.value.server.close()
  })
  return listening.value
}

for (const address of ["127.0.0.1", "::1"]) {
  test.serial(
    `${address}: a connection needs the listener's password, which can change while it listens`,
    async (t) => {
      const { port, setKey } = await listener(t, address)
      const to = { address, port }
      t.is(await tryTo(t, to, 5_000), "connected")
      t.true(setKey(address, "first").ok)
      t.is(await tryTo(t, { ...to, md5Password: "first" }, 5_000), "connected")
      t.regex(
        await tryTo(t, { ...to, md5Password: "second" }, 300),
        /^silence: .*TCPMD5Failure\)\. .*the passwords differ/,
      )
      t.regex(await tryTo(t, to, 300), /^silence/)
      t.true(setKey(address, "second").ok)
      t.is(await tryTo(t, { ...to, md5Password: "second" }, 5_000), "connected")
      t.true(setKey(address, undefined).ok)
      t.is(await tryTo(t, to, 5_000), "connected")
    },
  )

  test.serial(`${address}: TTL security accepts packets sent with TTL 255 and drops the rest`, async (t) => {
    const { port } = await listener(t, address)
    const to = { address, port, minimumTtl: 255 }
    t.regex(await tryTo(t, { ...to, ttl: 255 }, 300), /^silence: .*\(kernel counter TCPMinTTLDrop\)/)
    const secure = await listenTcpWithOptions({ address, port: 0, ttl: 255 })
    if (!secure.ok) throw new Error(secure.error.message)
    t.teardown(() => secure.value.server.close())
    t.is(await tryTo(t, { ...to, port: secure.value.port, ttl: 255 }, 5_000), "connected")
  })
}

for (const address of ["127.0.0.1", "::1"])
  test.serial(`${address}: TTL security applies to an accepted connection`, async (t) => {
    const { port, server, setMinimumTtl } = await listener(t, address)
    const received = new Map<string, string>()
    server.on("connection", (socket: Socket) => {
      socket.on("error", () => {})
      const secured = setMinimumTtl(socket, 255)
      const from = `${socket.remotePort}`
      received.set(from, secured.ok ? "" : secured.error.message)
      socket.on("data", (bytes) => received.set(from, `${received.get(from)}${bytes.toString()}`))
    })

    const sendWithTtl = async (ttl: number): Promise<number> => {
      const prepared = prepareTcp({ address, port, ttl })
      if (!prepared.ok) throw new Error(prepared.error.message)
      const { socket } = prepared.value
      t.teardown(() => socket.destroy())
      // The listener sends its greeting in the same event loop iteration in which it secures the socket.
      await new Promise((resolve) => {
        socket.once("data", resolve)
        socket.connect({ host: address, port })
      })
      socket.write("hello")
      return socket.localPort ?? 0
    }

    const far = await sendWithTtl(64)
    const near = await sendWithTtl(255)
    const endMs = performance.now() + 10_000
    while (received.get(`${near}`) !== "hello" && performance.now() < endMs) await sleep(10)
    t.is(received.get(`${near}`), "hello")
    // The earlier packet was dropped, because the later one has already arrived.
    t.is(received.get(`${far}`), "")
  })

test("IPv4 and IPv6 listeners share a port", async (t) => {
  // For an IPv6-only listener, the kernel may select a port that is in use for IPv4.
  const { port, server } = await listener(t, "::")
  await new Promise((resolve) => server.close(resolve))
  const six = await listenTcpWithOptions({ address: "::", port, onlyIpv6: true })
  if (!six.ok) throw new Error(six.error.message)
  t.teardown(() => six.value.server.close())
  const four = await listenTcpWithOptions({ address: "0.0.0.0", port: six.value.port })
  t.true(four.ok)
  if (four.ok) t.teardown(() => four.value.server.close())
})

test("setting a password on a closed listener fails", async (t) => {
  const { server, setKey } = await listener(t, "127.0.0.1")
  await new Promise((resolve) => server.close(resolve))
  const result = setKey("127.0.0.1", "x")
  t.is(result.ok ? "" : result.error.code, "EBADF")
})

test("listening on a port in use fails", async (t) => {
  const { port } = await listener(t, "127.0.0.1")
  const second = await listenTcpWithOptions({ address: "127.0.0.1", port })
  t.is(second.ok ? "" : second.error.message, `cannot bind to 127.0.0.1 port ${port}: address already in use`)
})

const to = { address: "127.0.0.1", port: 179 }
for (const [what, target, text] of [
  ["a source that is not local", { sourceAddress: "192.0.2.77" }, `address "192.0.2.77" doesn't exist on this host`],
  [
    "a source of the other family",
    { sourceAddress: "::1" },
    "source address ::1 and destination 127.0.0.1 are of different IP families",
  ],
  ["a device that is not there", { device: "nosuch0" }, `network device "nosuch0" doesn't exist on this host`],
  [
    "a device name that Linux would cut",
    { device: "lo-and-behold-long" },
    `network device "lo-and-behold-long" doesn't exist on this host`,
  ],
  ["a password of 81 octets", { md5Password: "€".repeat(27) }, "a TCP MD5 password must have 1 to 80 octets"],
  ["link-local without a link", { address: "fe80::1" }, "the link-local address fe80::1 needs an interface"],
  [
    "unnumbered on no interface",
    { unnumbered: true, device: "nosuch0" },
    `network device "nosuch0" doesn't exist on this host`,
  ],
] as const satisfies readonly (readonly [string, Partial<TcpDestination>, string])[])
  test(`a descriptive error is returned: ${what}`, (t) => {
    const prepared = prepareTcp({ ...to, ...target })
    t.is(prepared.ok ? undefined : prepared.error.message, text)
  })

test("errors contain no secret", (t) => {
  const prepared = prepareTcp({ ...to, md5Password: "hunter2".repeat(20), device: "nosuch0" })
  t.notRegex(JSON.stringify(prepared), /hunter2/)
})

test("struct tcp_md5sig has the kernel's layout", (t) => {
  const bytes = Buffer.from(encodeTcpMd5Key("192.0.2.1", "geheim") ?? [])
  t.is(bytes.length, 216)
  t.is(bytes.subarray(0, 8).toString("hex"), "02000000c0000201")
  t.is(bytes.readUInt16LE(130), 6)
  t.is(bytes.subarray(136, 142).toString(), "geheim")
  const six = Buffer.from(encodeTcpMd5Key("2001:db8::1", "") ?? [])
  t.is(six.subarray(0, 24).toString("hex"), "0a0000000000000020010db8000000000000000000000001")
  t.is(six.readUInt16LE(130), 0)
  t.is(encodeTcpMd5Key("192.0.2.1", "x".repeat(81)), undefined)
})

const netstat = (values: string): string => `TcpExt: SyncookiesSent TCPMD5NotFound TCPMD5Failure TCPMinTTLDrop
TcpExt: ${values}
IpExt: InNoRoutes InTruncatedPkts
IpExt: 7 8
`
for (const [signedWith, minimumTtl, values, text] of [
  [
    "md5",
    undefined,
    "9 0 2 0",
    "this host dropped 2 incoming TCP segments (kernel counter TCPMD5Failure). The MD5 signature was wrong, so the passwords differ",
  ],
  [
    "md5",
    undefined,
    "9 1 0 5",
    "this host dropped 1 incoming TCP segment (kernel counter TCPMD5NotFound). The peer sent no MD5 signature. Either the peer has no password for this node, or it refused the connection with an unsigned TCP reset",
  ],
  [
    "md5",
    undefined,
    "9 0 0 0",
    "the TCP MD5 password may be wrong or missing on this host or on the peer. The kernel's counters of rejected TCP segments did not increase on this host. Check the same counters on the peer: TCPMD5Failure, TCPMD5NotFound, TCPMD5Unexpected",
  ],
  [
    undefined,
    255,
    "0 0 0 3",
    "this host dropped 3 incoming TCP segments (kernel counter TCPMinTTLDrop). The TTL was too low, so the peer is too many hops away or does not send with TTL 255",
  ],
  [
    undefined,
    255,
    "0 0 0 0",
    "TTL security may be enabled on only one side of the connection. The kernel's counters of rejected TCP segments did not increase on this host. Check the same counters on the peer: TCPMinTTLDrop",
  ],
  [undefined, undefined, "9 9 9 9", undefined],
] as const)
  test(`a timeout is explained: ${signedWith ?? "unsigned"}, ${minimumTtl ?? "any TTL"}, ${values}`, (t) => {
    const before = parseTcpExt(netstat("0 0 0 0"))
    t.is(
      explainConnectTimeout({ isSigned: signedWith !== undefined, minimumTtl }, before, parseTcpExt(netstat(values))),
      text,
    )
  })

test("unreadable counters give no explanation and no error", (t) => {
  t.deepEqual([...parseTcpExt("")], [])
  t.deepEqual(
    [...parseTcpExt("TcpExt: A B\n")],
    [
      ["A", 0],
      ["B", 0],
    ],
  )
})

test.serial("a peer that has closed its window owes no acknowledgment", async (t) => {
  const { port } = await listener(t, "127.0.0.1")
  const prepared = prepareTcp({ address: "127.0.0.1", port })
  if (!prepared.ok) throw new Error(prepared.error.message)
  const { socket, host, getRetransmits } = prepared.value
  t.teardown(() => socket.destroy())
  // The listener reads nothing, and the buffers of both ends hold less than this.
  socket.connect({ host, port }).write(new Uint8Array(32 << 20))

  const { readUnackedMs } = getRetransmits(socket)
  await eventually(t, async (t) => {
    const samples = []
    while (samples.length < 3) samples.push(await sleep(50).then(readUnackedMs))
    t.deepEqual([samples, socket.writableLength > 0], [[0, 0, 0], true])
  })
})
