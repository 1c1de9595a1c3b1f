import test from "ava"
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import path from "node:path"
import { mock } from "node:test"
import { loadApiClient } from "../../../../kubernetes/client/connection/load.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import {
  certificate,
  connectTo,
  fakeApi,
  json,
  kubeconfig,
  status,
  temporaryDirectory,
} from "../../../support/kubernetes/client/fake-api.ts"

// The tests run serially, because they set the process's environment.
delete process.env["KUBECONFIG"]
delete process.env["KUBERNETES_SERVICE_HOST"]
const directory = temporaryDirectory()
process.env["HOME"] = directory

const file = (name: string, text: string): string => {
  const at = path.join(directory, name)
  writeFileSync(at, text)
  return at
}
let fileCount = 0
const errorOf = async (text: string, context?: string): Promise<string> => {
  const at = file(`config-${fileCount++}`, text)
  const loaded = await loadApiClient(omitUndefined({ kubeconfig: at, context, isCommand: true }))
  return loaded.ok ? "no error" : loaded.error.replaceAll(at, "FILE")
}

test.serial("kubeconfig errors name the file and the cause", async (t) => {
  const missing = await loadApiClient({ kubeconfig: "/nowhere/config" })
  t.deepEqual(missing, { ok: false, error: "kubeconfig /nowhere/config does not exist" })
  t.deepEqual(await loadApiClient({ kubeconfig: directory }), {
    ok: false,
    error: `kubeconfig ${directory} is a directory`,
  })

  t.is(
    await errorOf("users:\n  - token: secret\n  a: [b\n"),
    "kubeconfig FILE is not YAML: line 3: bad indentation of a mapping entry",
  )
  t.notRegex(await errorOf("users:\n  - token: *secret\n"), /secret/)
  t.is(await errorOf(""), "kubeconfig FILE has no current context (available: none)")
  t.is(await errorOf("just text"), "kubeconfig FILE is not a YAML mapping")
  const good = kubeconfig("https://10.0.0.1:6443")
  t.is(await errorOf(`# mine\n---\n${good}\n---\n[`), await errorOf(good))
  t.is(await errorOf(good, "there"), 'kubeconfig FILE has no context "there" (available: here)')
  t.is(
    await errorOf(good.replace('"current-context":"here"', '"current-context":""')),
    "kubeconfig FILE has no current context (available: here)",
  )
  t.is(
    await errorOf(good.replace('"cluster":"fake"', '"cluster":"other"')),
    'kubeconfig FILE has no cluster "other", which context "here" refers to',
  )
  t.is(
    await errorOf(good.replace('"user":"tester"', '"user":"other"')),
    'kubeconfig FILE has no credentials for user "other", which context "here" refers to',
  )
  t.is(
    await errorOf(kubeconfig("https://10.0.0.1", { user: { as: "bob", "as-groups": "admins" } })),
    'kubeconfig FILE: user "tester": as-groups must be a list of strings',
  )
  t.is(await errorOf(kubeconfig("tcp://a")), 'kubeconfig FILE has an invalid server URL "tcp://a" for cluster "fake"')
})

test.serial("a missing certificate file and a failing credential plugin are reported at once", async (t) => {
  const ca = { cluster: { "certificate-authority": "missing.crt" }, user: { token: "a" } }
  t.is(
    await errorOf(kubeconfig("https://10.0.0.1", ca)),
    `kubeconfig FILE: ${path.join(directory, "missing.crt")} is referenced in the kubeconfig but cannot be read (ENOENT)`,
  )
  const plugin = (command: string, ...args: string[]) =>
    errorOf(
      kubeconfig("https://10.0.0.1", {
        user: { exec: { apiVersion: "client.authentication.k8s.io/v1beta1", command, args, installHint: "Ask Bob." } },
      }),
    )
  const named = (command: string) => `kubeconfig FILE: the credential plugin "${command}" of user "tester"`
  t.is(await plugin("no-such-plugin"), `${named("no-such-plugin")} is not installed. Ask Bob.`)
  t.is(await plugin("sh", "-c", "exit 3"), `${named("sh")} failed with exit code 3`)
  t.is(await plugin("sh", "-c", "echo token-that-is-secret"), `${named("sh")} printed no ExecCredential`)
  t.is(await plugin("sh", "-c", "echo '{}'"), `${named("sh")} printed no ExecCredential`)
})

test.serial("without any configuration, the error lists the searched locations", async (t) => {
  const loaded = await loadApiClient()
  t.regex(
    loaded.ok ? "" : loaded.error,
    /^No kubeconfig found\. None was given, KUBECONFIG is not set, .*\.kube\/config does not exist, and this process is not in a Pod\.$/,
  )
})

test.serial("KUBECONFIG skips missing files, and the first definition wins", async (t) => {
  const first = file(
    "first",
    kubeconfig("https://10.0.0.1").replace('"current-context":"here"', '"current-context":""'),
  )
  const second = file("second", kubeconfig("https://10.0.0.2").replaceAll('"here"', '"second"'))
  process.env["KUBECONFIG"] = ["/nowhere", first, second].join(path.delimiter)
  t.teardown(() => delete process.env["KUBECONFIG"])
  const loaded = await loadApiClient()
  t.like(loaded, { ok: true, value: { server: "https://10.0.0.1", context: "second" } })
  const other = await loadApiClient({ context: "here" })
  t.like(other, { ok: true, value: { server: "https://10.0.0.1", context: "here" } })
})

/** Simulates the environment of a Pod, with service account files that can be rewritten. */
async function inPod(host: string, port: string, files: Readonly<Record<string, string>>) {
  const root = path.join(directory, `pod-${port}`)
  const account = path.join(root, "var/run/secrets/kubernetes.io/serviceaccount")
  mkdirSync(account, { recursive: true })
  const write = (name: string, text: string) => writeFileSync(path.join(account, name), text)
  for (const [name, text] of Object.entries({ namespace: "metallb-system", ...files })) write(name, text)
  process.env["KUBERNETES_SERVICE_HOST"] = host
  process.env["KUBERNETES_SERVICE_PORT"] = port
  const loaded = await loadApiClient({ root })
  delete process.env["KUBERNETES_SERVICE_HOST"]
  if (!loaded.ok) throw new Error(loaded.error.replace(root, ""))
  return { cluster: loaded.value, write }
}

test.serial("in a Pod the service account is used, with its namespace", async (t) => {
  const { cluster } = await inPod("fd00::1", "6443", { token: "pod-token", "ca.crt": "" })
  t.like(cluster, { server: "https://[fd00::1]:6443", namespace: "metallb-system" })
  await t.throwsAsync(inPod("10.0.0.1", "443", { token: "pod-token" }), {
    message:
      "cannot use the Pod's service account: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt cannot be read (ENOENT)",
  })
})

test.serial("no token is sent without TLS, and failures have readable messages", async (t) => {
  const api = await fakeApi()
  const cluster = await connectTo(api, { user: { token: "the-token" } })
  const get = () => cluster.request({ verb: "get", path: "/version", resource: "version" })
  api.intercept(() => true, json({ major: "1" }))
  t.deepEqual(await get(), { ok: true, value: { major: "1" } })
  t.is(api.requests[0]?.headers.authorization, undefined)

  api.intercept(() => true, status(401, "Unauthorized", "Unauthorized"))
  t.deepEqual(await get(), {
    ok: false,
    error: { kind: "refused", status: 401, reason: "Unauthorized", message: "Unauthorized" },
  })
  api.intercept(
    () => true,
    (response) => void response.writeHead(502).end("<html>bad gateway</html>"),
  )
  t.like(await get(), { ok: false, error: { status: 502, message: "the API server answered with status 502" } })
  api.intercept(
    () => true,
    (_, socket) => socket.resetAndDestroy(),
  )
  t.like(await get(), { ok: false, error: { message: `the connection to ${api.url} broke` } })
  api.intercept(
    () => true,
    () => {},
  )
  const slow = await cluster.request({ verb: "get", path: "/version", resource: "version", timeoutMs: 50 })
  t.like(slow, { ok: false, error: { message: `${api.url} did not answer within 1 s` } })
  await api.close()
  t.like(await get(), { ok: false, error: { message: `nothing listens at ${api.url} (connection refused)` } })

  const counted = cluster.counters().map(({ verb, resource, code, count }) => [verb, resource, code, count].join(" "))
  t.deepEqual(counted.sort(), [
    "get version 200 1",
    "get version 401 1",
    "get version 502 1",
    "get version unreachable 3",
  ])
  const [first] = cluster.counters()
  t.is(
    first?.seconds.counts.reduce((sum, n) => sum + n, 0),
    1,
  )
  await cluster.close()
})

test.serial("an untrusted server certificate is rejected", async (t) => {
  const api = await fakeApi(await certificate())
  const untrusted = await connectTo(api)
  const refused = await untrusted.request({ verb: "get", path: "/version", resource: "version" })
  t.regex(refused.ok ? "" : refused.error.message, /cannot be trusted/)
  await untrusted.close()
  await api.close()
})

test.serial("a rotated token and CA are reloaded; otherwise connections are reused", async (t) => {
  const pair = await certificate()
  const api = await fakeApi(pair)
  const { hostname, port } = new URL(api.url)
  const { cluster, write } = await inPod(hostname, port, { token: "the first", "ca.crt": pair.cert })
  const get = () => cluster.request({ verb: "get", path: "/version", resource: "version" })
  t.true((await get()).ok)
  write("token", "the second\n")
  t.true((await get()).ok)
  t.deepEqual(
    api.requests.map(({ headers }) => headers.authorization),
    ["Bearer the first", "Bearer the second"],
  )
  t.is(api.connections, 1)

  write("ca.crt", (await certificate()).cert)
  const refused = await get()
  t.regex(refused.ok ? "" : refused.error.message, /cannot be trusted/)
  write("ca.crt", pair.cert)
  t.true((await get()).ok)
  await cluster.close()
  await api.close()
})

test.serial("in a Pod, a daemon prefers the ServiceAccount to ~/.kube/config, and KUBECONFIG to both", async (t) => {
  mkdirSync(path.join(directory, ".kube"))
  t.teardown(() => rmSync(path.join(directory, ".kube"), { recursive: true }))
  file(".kube/config", kubeconfig("https://10.0.0.2"))
  const start = () => inPod("10.0.0.1", "6443", { token: "pod-token", "ca.crt": "" })
  t.is((await start()).cluster.server, "https://10.0.0.1:6443")
  process.env["KUBECONFIG"] = "/nowhere"
  t.teardown(() => delete process.env["KUBECONFIG"])
  await t.throwsAsync(start, { message: "kubeconfig /nowhere does not exist" })
})

test.serial("disable-compression is honored", async (t) => {
  const api = await fakeApi()
  const cluster = await connectTo(api, { cluster: { "disable-compression": true } })
  await cluster.request({ verb: "list", path: "/api/v1/services", resource: "services" })
  t.is(api.requests[0]?.headers["accept-encoding"], "identity")
  await cluster.close()
  await api.close()
})

test.serial("a command stays with its cluster when the kubeconfig changes", async (t) => {
  const load = (server: string) =>
    loadApiClient({ kubeconfig: file("changing", kubeconfig(server, { user: { token: "a" } })), isCommand: true })
  await load("https://10.0.0.1")
  t.like(await load("https://10.0.0.2"), { value: { server: "https://10.0.0.1" } })
})

test.serial("a daemon in a Pod honors HTTPS_PROXY", async (t) => {
  Object.assign(process.env, { HTTPS_PROXY: "127.0.0.1:9", NO_PROXY: ".svc" })
  t.teardown(() => delete process.env["HTTPS_PROXY"])
  const { cluster } = await inPod("api.invalid", "6443", { token: "pod-token", "ca.crt": "" })
  const answer = await cluster.request({ verb: "get", path: "/version", resource: "version" })
  t.regex(answer.ok ? "" : answer.error.message, /through the proxy 127\.0\.0\.1:9/)
  await cluster.close()
})

test.serial("a plugin runs again when its token expires or is refused, but not for each request", async (t) => {
  mock.timers.enable({ apis: ["Date"], now: Date.now() })
  t.teardown(() => mock.timers.reset())
  const api = await fakeApi(await certificate())
  const runs = file("runs", "")
  const expirationTimestamp = new Date(Date.now() + 3_600_000).toISOString()
  const script = `echo >>${runs}; echo '${JSON.stringify({ status: { token: "a", expirationTimestamp } })}'`
  const exec = { apiVersion: "client.authentication.k8s.io/v1beta1", command: "sh", args: ["-c", script] }
  const cluster = await connectTo(api, { cluster: { "insecure-skip-tls-verify": true }, user: { exec } })
  const countRuns = () => readFileSync(runs).length
  const get = async () => [
    (await cluster.request({ verb: "get", path: "/version", resource: "version" })).ok,
    countRuns(),
  ]
  const refuseOnce = () => api.intercept(() => true, status(401, "Unauthorized", "Unauthorized"))

  refuseOnce()
  refuseOnce()
  t.deepEqual(await get(), [false, 1])
  mock.timers.tick(60_000)
  t.deepEqual(await get(), [true, 1])
  refuseOnce()
  t.deepEqual(await get(), [true, 2])
  mock.timers.tick(60_000)
  refuseOnce()
  await cluster.forward({ namespace: "lb", pod: "speaker", port: 17_472 })
  t.is(countRuns(), 3)
  mock.timers.tick(3_600_000)
  t.deepEqual(await get(), [true, 4])
  await cluster.close()
  await api.close()
})
