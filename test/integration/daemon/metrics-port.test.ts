import { execFile } from "node:child_process"
import fs from "node:fs"
import http from "node:http"
import type { AddressInfo } from "node:net"
import os from "node:os"
import path from "node:path"
import { promisify } from "node:util"
import type { ExecutionContext } from "ava"
import { startMetricsServer } from "../../../daemon/http/metrics-port.ts"
import { textResponse } from "../../../daemon/http/serve.ts"
import { issueSelfSigned } from "../../../kubernetes/certificates/issue.ts"
import { createAccessCheck } from "../../../kubernetes/client/connection/access.ts"
import { systemTime } from "../../../kubernetes/client/connection/time.ts"
import { connectTo, memoryLog } from "../../support/kubernetes/client/fake-api.ts"
import { until } from "../../support/until.ts"
import { requires } from "../../support/requires.ts"

const test = requires("curl")

const run = promisify(execFile)

interface Review {
  readonly kind: string
  readonly spec: {
    readonly token?: string
    readonly user?: string
    readonly groups?: readonly string[]
    readonly uid?: string
    readonly extra?: Readonly<Record<string, readonly string[]>>
    readonly nonResourceAttributes?: { readonly path: string; readonly verb: string }
  }
}

/** A fake API server that records reviews. Only the user `prometheus` may read /metrics. */
async function reviewer(t: ExecutionContext) {
  const reviews: Review[] = []
  const state = { reviewsForbidden: false, hold: undefined as Promise<void> | undefined }
  const answer = ({ kind, spec }: Review): object => {
    if (kind === "TokenReview") {
      if (!spec.token?.startsWith("token-of-")) return { authenticated: false, error: "invalid bearer token" }
      const username = spec.token.replace("token-of-", "")
      return { authenticated: true, user: { username, uid: "u-7", groups: ["scrapers"], extra: { scope: ["a"] } } }
    }
    return { allowed: spec.user === "prometheus" && spec.nonResourceAttributes?.path === "/metrics" }
  }

  const server = http.createServer((request, response) => {
    let body = ""
    request.on("data", (data) => {
      body += String(data)
    })
    const respond = (review: Review) => {
      const code = state.reviewsForbidden ? 403 : 201
      response.writeHead(code, { "content-type": "application/json" })
      const refused = { kind: "Status", message: "cannot create resource tokenreviews", reason: "Forbidden", code: 403 }
      response.end(JSON.stringify(state.reviewsForbidden ? refused : { ...review, status: answer(review) }))
    }
    request.on("end", () => {
      const review = JSON.parse(body) as Review
      reviews.push(review)
      if (state.hold === undefined) respond(review)
      else void state.hold.then(() => respond(review))
    })
  })
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve))
  const { port } = server.address() as AddressInfo

  let nowMs = 0
  const cluster = await connectTo({ url: `http://127.0.0.1:${port}` })
  const time = { ...systemTime, monotonicMs: () => nowMs }
  const access = createAccessCheck({ cluster, nonResourceURL: "/metrics", time })
  t.teardown(async () => {
    await cluster.close()
    server.closeAllConnections()
    await new Promise((resolve) => server.close(resolve))
  })

  const pass = (ms: number) => {
    nowMs += ms
  }
  return { reviews, access, pass, state }
}

async function opened(t: ExecutionContext, certDirectory = "") {
  const api = await reviewer(t)
  const log = memoryLog()
  const served = await startMetricsServer({
    host: "127.0.0.1",
    port: 0,
    certDirectory,
    settings: { minVersion: "TLSv1.3" },
    access: api.access,
    metrics: () => textResponse("metallb_allocator_addresses_total 4"),
    log,
  })
  if (!served.ok) throw new Error(served.error)
  const server = served.value
  t.teardown(() => server.close())
  // The first client waits for the certificate. That must not count against curl's time limit.
  await run("curl", ["-sSk", `https://localhost:${server.port}/`])
  const curl = async (at: string, ...args: readonly string[]) => {
    const { stdout } = await run("curl", [
      ..."-sS -k --max-time 20 -w \n%{http_code}".split(" "),
      ...args,
      `https://localhost:${server.port}${at}`,
    ])
    const end = stdout.lastIndexOf("\n")
    return { status: Number(stdout.slice(end + 1)), body: stdout.slice(0, end) }
  }
  const as = (user: string) => ["-H", `Authorization: Bearer token-of-${user}`]
  return { ...api, server, log, curl, as }
}

test("authorized users read the metrics, and others get the reason", async (t) => {
  const { curl, as, reviews } = await opened(t)
  t.deepEqual(await curl("/metrics", ...as("prometheus")), {
    status: 200,
    body: "metallb_allocator_addresses_total 4\n",
  })
  t.deepEqual(await curl("/metrics"), { status: 401, body: "Unauthorized: the request has no bearer token\n" })
  t.deepEqual(await curl("/metrics", "-H", "Authorization: Basic eDp5"), {
    status: 401,
    body: "Unauthorized: the request has no bearer token\n",
  })
  t.deepEqual(await curl("/metrics", "-H", "Authorization: Bearer wrong"), {
    status: 401,
    body: "Unauthorized: the API server does not accept the bearer token\n",
  })
  t.deepEqual(await curl("/metrics", ...as("intruder")), {
    status: 403,
    body: "Authorization denied for user intruder: RBAC does not allow GET /metrics\n",
  })
  t.regex((await curl("/metrics", "-i")).body, /www-authenticate: Bearer/i)
  const review = reviews.find(({ kind }) => kind === "SubjectAccessReview")
  t.deepEqual(review?.spec, {
    user: "prometheus",
    groups: ["scrapers"],
    uid: "u-7",
    extra: { scope: ["a"] },
    nonResourceAttributes: { path: "/metrics", verb: "get" },
  })
})

test("only reading /metrics is allowed, and plain HTTP is not served", async (t) => {
  const { curl, as, server } = await opened(t)
  t.is((await curl("/", ...as("prometheus"))).status, 404)
  t.is((await curl("/debug/actors", ...as("prometheus"))).status, 404)
  t.is((await curl("/metrics", "-X", "POST", ...as("prometheus"))).status, 405)
  await t.throwsAsync(run("curl", ["-sS", "--max-time", "20", `http://localhost:${server.port}/metrics`]))
})

test("an approval is cached for a minute, a denial for ten seconds", async (t) => {
  const { access, reviews, pass } = await reviewer(t)
  const check = (user: string) => access.check(`Bearer token-of-${user}`)
  for (let i = 0; i < 3; i++) t.is((await check("prometheus")).kind, "allowed")
  t.is(reviews.length, 2)
  for (let i = 0; i < 3; i++) t.is((await check("intruder")).kind, "forbidden")
  t.is(reviews.length, 4)
  pass(10_001)
  await check("intruder")
  await check("prometheus")
  t.is(reviews.length, 6)
  pass(50_000)
  await check("prometheus")
  t.is(reviews.length, 8)
  t.deepEqual(access.counts(), { reviews: 4, remembered: 5, refusedAsBusy: 0, entries: 2 })
})

test("many distinct tokens exhaust neither memory nor the API server", async (t) => {
  const { access, reviews, state } = await reviewer(t)
  let release = () => {}
  state.hold = new Promise((resolve) => {
    release = resolve
  })
  const many = Array.from({ length: 20 }, (_, i) => access.check(`Bearer token-of-${i}`))
  const same = Array.from({ length: 5 }, () => access.check("Bearer token-of-0"))
  await until(() => reviews.length === 8, "eight reviews")
  release()
  state.hold = undefined
  const kinds = (await Promise.all(many)).map(({ kind }) => kind)
  t.is(kinds.filter((kind) => kind === "unavailable").length, 12)
  t.deepEqual(new Set((await Promise.all(same)).map(({ kind }) => kind)), new Set(["forbidden"]))
  for (let i = 0; i < 1100; i++) await access.check(`Bearer x${i}`)
  t.is(access.counts().entries, 1000)
  t.is((await access.check(`Bearer ${"x".repeat(20_000)}`)).kind, "unauthenticated")
})

test("a flood of invalid tokens does not lock out an authorized client", async (t) => {
  const { access, reviews, pass, state } = await reviewer(t)
  const prometheus = () => access.check("Bearer token-of-prometheus")
  t.is((await prometheus()).kind, "allowed")
  for (let i = 0; i < 1100; i++) await access.check(`Bearer x${i}`)
  const before = reviews.length
  t.is((await prometheus()).kind, "allowed")
  t.is(reviews.length, before, "it is still remembered")

  pass(60_001)
  let release = () => {}
  state.hold = new Promise((resolve) => {
    release = resolve
  })
  const unauthorized = Array.from({ length: 20 }, (_, i) => access.check(`Bearer y${i}`))
  const again = prometheus()
  release()
  t.is((await again).kind, "allowed")
  await Promise.all(unauthorized)
})

test("without permission to create reviews, requests fail, are logged and are not cached", async (t) => {
  const { curl, as, state, log, reviews } = await opened(t)
  state.reviewsForbidden = true
  const answer = await curl("/metrics", ...as("prometheus"))
  t.deepEqual(answer, { status: 503, body: "Authentication failed\n" })
  await curl("/metrics", ...as("prometheus"))
  t.is(reviews.length, 2)
  t.is(log.lines.filter((line) => line.includes("cannot create resource tokenreviews")).length, 1)
  t.false(log.lines.join().includes("token-of"))
  state.reviewsForbidden = false
  t.is((await curl("/metrics", ...as("prometheus"))).status, 200)
})

test("a configured certificate is served", async (t) => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-metrics-"))
  t.teardown(() => fs.rmSync(directory, { recursive: true }))
  const { cert, key } = await issueSelfSigned(Date.now())
  fs.writeFileSync(path.join(directory, "tls.crt"), cert)
  fs.writeFileSync(path.join(directory, "tls.key"), key.reveal())
  const { server, as } = await opened(t, directory)
  const trusting = ["-sS", "--max-time", "20", "--cacert", path.join(directory, "tls.crt")]
  const { stdout } = await run("curl", [...trusting, ...as("prometheus"), `https://localhost:${server.port}/metrics`])
  t.is(stdout, "metallb_allocator_addresses_total 4\n")
})
