// Tests the witness store against a real Redis, and against servers that are not Redis.
import { execFileSync } from "node:child_process"
import fs from "node:fs"
import { connect, createServer, type Server } from "node:net"
import os from "node:os"
import path from "node:path"
import { once } from "node:events"
import ava from "ava"
import { parseRedisUrl } from "../../../../daemon/witness/address.ts"
import { openRedisStore } from "../../../../daemon/witness/redis-store.ts"
import type { WitnessResponse, WitnessRequest, WitnessStore } from "../../../../cluster/witness/messages.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { requires } from "../../../support/requires.ts"
import { MemoryWitness } from "../../../support/witness/memory-store.ts"
import { RedisServer } from "../../../support/witness/redis-server.ts"
import { until } from "../../../support/until.ts"

const test = requires("redis-server", "redis-cli", "openssl")

const web = "192.0.2.10"
const macs = ["02:00:00:00:00:0a", "02:00:00:00:00:0b"]

const open: (WitnessStore | RedisServer | Server)[] = []
ava.afterEach.always(async () => {
  for (const one of open.splice(0)) {
    if (one instanceof RedisServer) await one.remove()
    else one.close()
  }
})

async function server(...options: readonly string[]): Promise<RedisServer> {
  const redis = new RedisServer(...options)
  open.push(redis)
  return redis.start()
}
async function store(
  url: string,
  over: { readonly prefix?: string; readonly password?: string; readonly ca?: string } = {},
  commandWithinMs?: number,
) {
  const address = parseRedisUrl(url, { prefix: "troupe:", ...over })
  if (!address.ok) throw new Error(address.error)
  const made = await openRedisStore(address.value, commandWithinMs)
  open.push(made)
  return made
}
/** Returns a port that is currently free. */
async function freePort(): Promise<number> {
  const listener = createServer().listen(0, "127.0.0.1")
  await once(listener, "listening")
  const address = listener.address()
  await new Promise((done) => listener.close(done))
  return typeof address === "object" && address !== null ? address.port : 0
}
const claim = (epoch?: number, ip = web): WitnessRequest => ({
  ip,
  operation: omitUndefined({ kind: "claim", epoch }),
})
const release: WitnessRequest = { ip: web, operation: { kind: "release" } }
const as = (to: WitnessStore, node: string, ttlMs = 60_000) => ({
  exchange: async (...requests: readonly WitnessRequest[]) => to.exchange({ node, macs, ttlMs }, requests),
  async one(request: WitnessRequest): Promise<WitnessResponse> {
    const [answer] = await to.exchange({ node, macs, ttlMs }, [request])
    if (answer === undefined) throw new Error("no answer")
    return answer
  },
})
const otherNodes = ({ others }: WitnessResponse) => others.map(({ node, epoch }) => [node, epoch])

const kinds = {
  async Redis() {
    const redis = await server()
    return { make: () => store(redis.url), forget: async () => void (await redis.cli("FLUSHALL")) }
  },
  async "the one in memory, for other tests"() {
    const memory = new MemoryWitness(() => performance.now())
    return { make: async () => memory.store(), forget: async () => memory.forget() }
  },
} as const
for (const [kind, setUp] of Object.entries(kinds)) {
  test.serial(
    `${kind}: a renewed claim keeps its epoch, a second claim gets a newer one, and both coexist`,
    async (t) => {
      const { make } = await setUp()
      const [alpha, bravo] = [as(await make(), "alpha"), as(await make(), "bravo")]
      const first = await alpha.one(claim())
      t.like(first.own, { node: "alpha", epoch: 1, macs })
      t.deepEqual(first.others, [])
      const again = await until(async () => {
        const renewed = await alpha.one(claim(1))
        return (renewed.own?.renewedMs ?? 0) > (first.own?.renewedMs ?? 0) ? renewed : undefined
      }, "the claim is not renewed")
      t.is(again.own?.sinceMs, first.own?.sinceMs)
      t.is(again.own?.epoch, 1)
      const other = await bravo.one(claim())
      t.is(other.own?.epoch, 2)
      t.deepEqual(otherNodes(other), [["alpha", 1]])
      t.deepEqual(otherNodes(await alpha.one(claim(1))), [["bravo", 2]])
      t.deepEqual(otherNodes(await bravo.one(release)), [["alpha", 1]])
      const left = await alpha.one(claim(1))
      t.deepEqual([left.own?.epoch, otherNodes(left)], [1, []])
      t.is((await bravo.one(release)).own, undefined)
      t.is((await bravo.one(claim())).own?.epoch, 3, "an epoch is given once")
    },
  )

  test.serial(`${kind}: a claim expires without renewal, and a late renewal restarts it in its epoch`, async (t) => {
    const { make } = await setUp()
    const [alpha, bravo] = [as(await make(), "alpha", 200), as(await make(), "bravo", 200)]
    const first = await alpha.one(claim())
    await until(
      async () => ((await bravo.one(release)).others.length === 0 ? true : undefined),
      "the claim does not end",
    )
    t.is((await bravo.one(claim())).own?.epoch, 2)
    const late = await alpha.one(claim(1))
    t.is(late.own?.epoch, 1)
    t.true((late.own?.sinceMs ?? 0) > (first.own?.sinceMs ?? 0))
  })

  test.serial(`${kind}: a claim that is renewed late but before it expires also restarts`, async (t) => {
    const { make } = await setUp()
    const alpha = as(await make(), "alpha", 60_000)
    const first = await alpha.one(claim())
    // Renew the same claim with a TTL of which more than half has already elapsed.
    const shortLived = as(await make(), "alpha", 2000)
    const late = await until(async () => {
      await new Promise((done) => setTimeout(done, 1100))
      const renewed = await shortLived.one(claim(1))
      return renewed.own?.epoch === 1 ? renewed : undefined
    }, "no claim")
    t.true((late.own?.sinceMs ?? 0) > (first.own?.sinceMs ?? 0))
  })

  test.serial(`${kind}: a store that lost its data recovers from the nodes' state`, async (t) => {
    const { make, forget } = await setUp()
    const [alpha, bravo] = [as(await make(), "alpha"), as(await make(), "bravo")]
    await alpha.one(claim(7))
    await forget()
    t.is((await alpha.one(claim(7))).own?.epoch, 7)
    t.is((await bravo.one(claim())).own?.epoch, 8)
  })
}

test.serial("an expired claim leaves no key in Redis", async (t) => {
  const redis = await server()
  await as(await store(redis.url), "alpha", 100).one(claim())
  const exists = () => redis.cli("EXISTS", `troupe:claims:${web}`)
  await until(async () => ((await exists()) === "0" ? true : undefined), "a key stays")
  t.is(await redis.cli("EXISTS", `troupe:epoch:${web}`), "1", "but its epoch does")
})

test.serial("one Redis serves many addresses of both families and two clusters", async (t) => {
  const redis = await server()
  const ips = Array.from({ length: 500 }, (_, i) => (i % 2 === 0 ? `198.18.${i >> 8}.${i & 255}` : `2001:db8::${i}`))
  const alpha = as(await store(redis.url), "alpha")
  const other = as(await store(redis.url, { prefix: "other:" }), "bravo")
  const answers = await alpha.exchange(...ips.map((ip) => claim(undefined, ip)))
  t.is(answers.length, 500)
  t.true(answers.every(({ own }) => own?.epoch === 1))
  t.deepEqual(otherNodes(await other.one(claim(undefined, ips[0]))), [])
})

test.serial("foreign data under our keys is reported or removed", async (t) => {
  const redis = await server()
  const alpha = as(await store(redis.url), "alpha")
  await redis.cli("HSET", `troupe:claims:${web}`, "bravo", "nonsense", "charlie", "1:2:3", "alpha", "")
  t.like(await alpha.one(claim()), { others: [], own: { epoch: 1 } })
  await redis.cli("SET", "troupe:claims:192.0.2.11", "text")
  await t.throwsAsync(alpha.one(claim(undefined, "192.0.2.11")), { message: /WRONGTYPE/ })
  await redis.cli("SET", "troupe:epoch:192.0.2.12", "text")
  t.is((await alpha.one(claim(undefined, "192.0.2.12"))).own?.epoch, 1)
})

test.serial("the keys of version 1 are read, and a record of a newer form is neither read nor removed", async (t) => {
  const redis = await server()
  const record = "7:1799125270223:1799125270223:02:00:00:00:00:0a 02:00:00:00:00:0b"
  await redis.cli("HSET", "troupe:claims:192.0.2.10", "node-1", record, "node-9", "v2 7 later")
  await redis.cli("SET", "troupe:epoch:192.0.2.10", "7")
  // The sample must not have expired, however old it is.
  const { own, others } = await as(await store(redis.url), "node-2", 10 ** 13).one(claim())
  t.deepEqual(others, [{ node: "node-1", epoch: 7, sinceMs: 1799125270223, renewedMs: 1799125270223, macs }])
  t.is(own?.epoch, 8)
  t.is(await redis.cli("HGET", "troupe:claims:192.0.2.10", "node-9"), "v2 7 later")
})

/** Returns the URL of a new server on a TCP port, because that of a socket names no database. */
async function serveTcp(...options: readonly string[]): Promise<{ url: string; redis: RedisServer }> {
  return until(async () => {
    const port = await freePort()
    const redis = await server("--port", String(port), "--bind", "127.0.0.1", ...options)
    return redis.running ? { url: `redis://127.0.0.1:${port}`, redis } : undefined
  }, "no Redis on a port")
}

test.serial("nothing is written if Redis refuses the database, also after a restart", async (t) => {
  const { url, redis } = await serveTcp("--databases", "2")
  const [allowed, refused] = [as(await store(`${url}/1`), "alpha"), as(await store(`${url}/3`), "alpha")]
  await allowed.one(claim())
  await redis.kill()
  await redis.start()
  await until(() => allowed.one(claim()).catch(() => undefined), "it does not come back")
  for (const requests of [[claim()], [claim()], []])
    await t.throwsAsync(refused.exchange(...requests), { message: /^Redis refuses the database 3: / })
  t.deepEqual([await redis.cli("DBSIZE"), await redis.cli("-n", "1", "DBSIZE")], ["0", "2"])
})

test.serial("a Redis Cluster is refused by name, also by a speaker that has nothing to claim", async (t) => {
  const { url } = await serveTcp("--cluster-enabled", "yes", "--cluster-port", String(await freePort()))
  await t.throwsAsync(as(await store(url), "alpha").exchange(), { message: /not a Redis Cluster$/ })
})

test.serial("an ACL without INFO, and a password that nobody asks for, work and print nothing", async (t) => {
  const redis = await server()
  await redis.cli("ACL", "SETUSER", "default", "-info")
  const printed: unknown[] = []
  const { warn } = console
  console.warn = (line) => printed.push(line)
  t.teardown(() => void (console.warn = warn))
  t.is((await as(await store(redis.url, { password: "unasked" }), "alpha").one(claim())).own?.epoch, 1)
  t.deepEqual(printed, [])
})

test.serial("wrong, missing and correct passwords are handled, and no error contains the password", async (t) => {
  const redis = await server("--requirepass", "s3cret/word")
  for (const [wrong, options] of [
    [`redis-wrong`, { password: "n0t-the-one" }],
    ["none", {}],
  ] as const) {
    const error = await until(
      async () =>
        as(await store(redis.url, options), "alpha")
          .one(claim())
          .then(() => undefined)
          .catch((reason: unknown) => String(reason)),
      wrong,
    )
    t.regex(error, /WRONGPASS|NOAUTH|not connected/)
    t.notRegex(error, /n0t-the-one/)
  }
  t.is((await as(await store(redis.url, { password: "s3cret/word" }), "alpha").one(claim())).own?.epoch, 1)
})

test.serial("requests to a killed Redis fail at once, and succeed after its restart", async (t) => {
  const redis = await server()
  const alpha = as(await store(redis.url), "alpha")
  await alpha.one(claim())
  await redis.kill()
  const startedMs = performance.now()
  await t.throwsAsync(alpha.one(claim(1)))
  t.true(performance.now() - startedMs < 5000)
  await redis.start()
  const back = await until(() => alpha.one(claim(1)).catch(() => undefined), "it does not come back")
  t.is(back.own?.epoch, 1)
})

test.serial("a request to a slow store times out within 1.5 s", async (t) => {
  const redis = await server()
  const alpha = as(await store(redis.url), "alpha")
  await alpha.one(claim())
  await redis.cli("CLIENT", "PAUSE", "60000")
  await t.throwsAsync(alpha.one(claim(1)), { message: /timed out/ })
})

test.serial("TLS is verified against the configured CA file, and fails without it", async (t) => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-tls-"))
  t.teardown(() => fs.rmSync(directory, { recursive: true }))
  const [key, certificate] = [path.join(directory, "key.pem"), path.join(directory, "cert.pem")]
  const subject = ["-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost"]
  const curve = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
  const request = ["req", "-x509", "-nodes", "-days", "2", ...curve, ...subject]
  execFileSync("openssl", [...request, "-keyout", key, "-out", certificate], { stdio: "ignore" })
  const files = ["--tls-cert-file", certificate, "--tls-key-file", key, "--tls-ca-cert-file", certificate]
  const port = await until(async () => {
    const free = await freePort()
    const redis = await server("--tls-port", String(free), "--tls-auth-clients", "no", ...files)
    const listens = await redis.cli("PING").catch(() => "")
    return listens === "PONG" && redis.running ? free : undefined
  }, "no Redis with TLS")
  const url = `rediss://localhost:${port}`
  const trusting = as(await store(url, { ca: fs.readFileSync(certificate, "utf8") }), "alpha")
  t.is((await trusting.one(claim())).own?.epoch, 1)
  const error = await t.throwsAsync(as(await store(url), "bravo").one(claim()))
  t.regex(error.message, /certificate|self/)
})

for (const [what, answer] of [
  ["stays silent", undefined],
  ["speaks HTTP", "HTTP/1.1 400 Bad Request\r\n\r\n"],
  ["sends noise", "\u0000\u0001$*+:-\r\n*99999999\r\n"],
] as const) {
  test.serial(`a request fails if another server listens on the port and ${what}`, async (t) => {
    const listener = createServer((socket) => {
      socket.on("error", () => undefined)
      if (answer !== undefined) socket.on("data", () => void socket.write(answer))
    }).listen(0, "127.0.0.1")
    open.push(listener)
    await once(listener, "listening")
    const address = listener.address()
    if (address === null || typeof address === "string") throw new Error("no port")
    const alpha = as(await store(`redis://127.0.0.1:${address.port}`), "alpha")
    await t.throwsAsync(alpha.one(claim()))
  })
}

test("the witness URL is parsed and formatted for display", (t) => {
  const where = (text: string, over = {}) => parseRedisUrl(text, { prefix: "troupe:", ...over })
  const rows: readonly (readonly [string, object])[] = [
    ["redis://redis.example", { displayUrl: "redis://redis.example:6379", host: "redis.example", port: 6379 }],
    ["redis://192.0.2.9:7000/3", { displayUrl: "redis://192.0.2.9:7000/3", host: "192.0.2.9", port: 7000, db: 3 }],
    ["redis://[2001:db8::9]", { displayUrl: "redis://[2001:db8::9]:6379", host: "2001:db8::9", port: 6379 }],
    [
      "rediss://r.example:1",
      { displayUrl: "rediss://r.example:1", host: "r.example", port: 1, tls: { servername: "r.example" } },
    ],
    ["rediss://192.0.2.9:1", { displayUrl: "rediss://192.0.2.9:1", host: "192.0.2.9", port: 1, tls: {} }],
    [
      "redis://me:p%40ss@r.example",
      { displayUrl: "redis://r.example:6379", host: "r.example", port: 6379, username: "me", password: "p@ss" },
    ],
    [
      "redis://:pass@r.example",
      { displayUrl: "redis://r.example:6379", host: "r.example", port: 6379, password: "pass" },
    ],
    ["unix:///run/redis.sock", { displayUrl: "unix:///run/redis.sock", path: "/run/redis.sock" }],
  ]
  for (const [text, want] of rows)
    t.deepEqual(where(text), { ok: true, value: { prefix: "troupe:", ...want } as never })
  t.like(where("redis://:old@r.example", { password: "new" }), { value: { password: "new" } })

  for (const text of [
    "",
    "redis",
    "redis://",
    "http://r.example",
    "redis://r.example/x",
    "redis://:s3cret@/1",
    "unix://r/x",
    "redis://r.example?x=1",
  ]) {
    const refused = where(text)
    t.regex(refused.ok ? "" : refused.error, /^--witness must be redis:/, text)
  }
  t.false(where("redis://r.example", { prefix: "two words" }).ok)
})

test.serial("an exchange about 4,096 addresses takes one round trip", async (t) => {
  const redis = await server()
  const requests = Array.from({ length: 4_096 }, (_, i) => claim(undefined, `10.0.${i >> 8}.${i & 255}`))
  // From the first address on, the proxy withholds replies until it has seen the last address.
  const proxy = createServer((client) => {
    const upstream = connect(redis.socket)
    let received = ""
    for (const socket of [client, upstream]) socket.on("error", () => undefined)
    client.pipe(upstream).pipe(client)
    client.on("data", (data) => {
      received += String(data)
      if (received.includes("10.0.15.255")) upstream.resume()
      else if (received.includes("10.0.0.0")) upstream.pause()
    })
  })
  const port = await freePort()
  open.push(proxy.listen(port, "127.0.0.1"))
  // The machine's speed must not count. A client that needs two round trips waits for ever.
  const answers = await as(await store(`redis://127.0.0.1:${port}`, {}, 60_000), "alpha").exchange(...requests)
  t.is(answers.filter(({ own }) => own?.node === "alpha").length, requests.length)
})
