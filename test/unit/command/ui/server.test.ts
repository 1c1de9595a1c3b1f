import http from "node:http"
import test from "ava"
import { authorizeRequest } from "../../../../command/ui/web/guard.ts"
import { serveDashboard } from "../../../../command/ui/web/server.ts"
import { noContent } from "../../../support/dashboard/no-content.ts"

/** Sends a request with any header and host name, which a page in a browser could not. */
function get(port: string, path: string, headers: http.OutgoingHttpHeaders): Promise<http.IncomingMessage> {
  return new Promise((resolve, reject) => {
    http
      .get({ host: "127.0.0.1", port, path, headers, agent: false }, (answer) => resolve(answer.resume()))
      .on("error", reject)
  })
}

test("on port 80, a Host header without the port is accepted", (t) => {
  const status = (port: number, host: string, origin = "") => {
    const header = (name: string) => ({ host, origin, authorization: "Bearer x" })[name] ?? ""
    const head = { method: "GET", path: "/api/model", query: new URLSearchParams(), isLocal: true, header }
    return authorizeRequest(head, port, "x")?.status
  }
  t.is(status(80, "127.0.0.1"), undefined)
  t.is(status(80, "127.0.0.1", "http://127.0.0.1"), undefined)
  t.is(status(80, "rebound.example.com"), 403)
  t.is(status(8080, "127.0.0.1"), 403)
})

test("requests need the token, the right host and the same origin", async (t) => {
  const dashboard = await serveDashboard({ ...noContent, model: async () => `{"version":"1"}` }, 0)
  try {
    const [, port = "", token] = /^http:\/\/127\.0\.0\.1:(\d+)\/#token=(.+)$/.exec(dashboard.address) ?? []
    // The lab's screen has 80 columns, and truncates longer lines.
    t.true(dashboard.address.length <= 48, dashboard.address)
    const host = `127.0.0.1:${port}`
    const authorization = `Bearer ${token}`
    const status = async (headers: http.OutgoingHttpHeaders, path = "/api/model") =>
      (await get(port, path, headers)).statusCode
    t.is(await status({ host, authorization }), 200)
    t.is(await status({ host, authorization, origin: `http://${host}` }), 200)
    t.is(await status({ host }), 401)
    t.is(await status({ host, authorization: "Bearer x" }), 401)
    t.is(await status({ host, authorization, origin: "http://example.com" }), 403)
    t.is(await status({ host, authorization, origin: "null" }), 403)
    t.is(await status({ host: `rebound.example.com:${port}`, authorization }), 403)
    t.is(await status({ host: `rebound.example.com:${port}` }, "/"), 403)
    const page = await get(port, "/", { host })
    t.regex(String(page.headers["content-security-policy"]), /^default-src 'none'; script-src 'self' 'sha256-[^']+'; /)
  } finally {
    await dashboard.close()
  }
})
