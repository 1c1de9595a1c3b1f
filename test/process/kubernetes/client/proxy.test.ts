import { once } from "node:events"
import http from "node:http"
import type { AddressInfo } from "node:net"
import test from "ava"
import { findProxyInEnvironment } from "../../../../kubernetes/client/connection/proxy.ts"
import { connectTo } from "../../../support/kubernetes/client/fake-api.ts"

test("NO_PROXY follows kubectl's rules", (t) => {
  for (const [host, NO_PROXY, isProxied] of [
    ["api.example.com", "", true],
    ["api.example.com", "*", false],
    ["api.example.com", "other.test, Example.com", false],
    ["example.com", ".example.com", true],
    ["api.example.com", "*.example.com", false],
    ["badexample.com", "example.com", true],
    ["example.com:6443", "example.com:443", true],
    ["example.com", "example.com:443", false],
    ["192.0.2.5:6443", "192.0.2.0/24", false],
    ["192.0.2.5", "192.0.2.0/30,192.0.2.0/99,2.5", true],
    ["[2001:db8::1]", "2001:db8::/32", false],
    ["[2001:db8::1]:6443", "[2001:db8:0::1]:6443", false],
    ["127.0.0.1:6443", "", false],
  ] as const) {
    const proxy = findProxyInEnvironment(`https://${host}`, { https_proxy: "proxy:3128", NO_PROXY })
    t.is(proxy, isProxied ? "http://proxy:3128" : undefined, `${host} with ${NO_PROXY}`)
  }
})

test("requests and port forwarding go through HTTPS_PROXY", async (t) => {
  const tunnels: unknown[] = []
  const proxy = http.createServer().on("connect", ({ url }, socket) => {
    tunnels.push(url)
    socket.end("HTTP/1.1 502 Bad Gateway\r\n\r\n")
  })
  await once(proxy.listen(0, "127.0.0.1"), "listening")
  t.teardown(() => void proxy.close())
  process.env["HTTPS_PROXY"] = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`
  process.env["NO_PROXY"] = "example.com"
  const cluster = await connectTo({ url: "https://cluster.invalid:6443" })
  await cluster.request({ verb: "get", path: "/version", resource: "version" })
  await cluster.forward({ namespace: "lb", pod: "speaker", port: 17_472 })
  await cluster.close()
  t.deepEqual(tunnels, ["cluster.invalid:6443", "cluster.invalid:6443"])
})
