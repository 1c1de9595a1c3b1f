import test from "ava"
import { execFile } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import { stringify } from "yaml"
import type { JsonObject } from "../../../../common/json.ts"
import { startEmbeddedApi } from "../../../../lab/api-server/index.ts"
import { convertersByCrdName } from "../../../../kubernetes/resources/convert.ts"
import { crds } from "../../../../kubernetes/resources/definitions.ts"
import { kubeconfig, temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"
import { endpoints, machines, nodes, peer, pool, resource, service } from "../../../support/cli/small-cluster.ts"

interface Ran {
  readonly code: number
  readonly out: string
  readonly err: string
}

/** Runs the program as a child process. */
const troupe = (args: readonly string[], input = ""): Promise<Ran> =>
  new Promise((resolve) => {
    const child = execFile(
      process.execPath,
      ["bin/troupe.mjs", ...args],
      { timeout: 60_000, env: { ...process.env, KUBECONFIG: "", HOME: "/nowhere" } },
      (error, out, err) => resolve({ code: error === null ? 0 : Number(error.code), out, err }),
    )
    // A command that does not read its input may have exited already.
    child.stdin?.on("error", () => undefined).end(input)
  })

const yaml = (...objects: JsonObject[]) => objects.map((object) => stringify(object)).join("---\n")
const web = service("web", { ip: "10.0.0.1", pool: "a" })
const present = [
  ...machines,
  pool("a", ["10.0.0.0/24"]),
  resource("L2Advertisement", "l2"),
  web,
  endpoints("web", ...nodes),
]

test("a capture that fails to start keeps the previous file", async (t) => {
  const file = path.join(temporaryDirectory(), "last.pcapng")
  fs.writeFileSync(file, "frames")
  const ran = await troupe(["capture", "192.0.2.1", "--kubeconfig", "/nowhere/config", "-w", file])
  t.like(ran, { code: 1, err: "troupe: kubeconfig /nowhere/config does not exist\n" })
  t.is(fs.readFileSync(file, "utf8"), "frames")
})

test("config check reads standard input and directories, prints text or JSON, and sets the exit code", async (t) => {
  const good = await troupe(
    ["config", "check", "-f", "-"],
    yaml(pool("a", ["10.0.0.0/24"]), resource("L2Advertisement", "l2")),
  )
  t.deepEqual(good, { code: 0, out: "2 resources, mode native: valid\n", err: "" })
  const directory = temporaryDirectory()
  fs.writeFileSync(path.join(directory, "pool.yaml"), yaml(pool("a", ["10.0.0.0"])))
  fs.writeFileSync(path.join(directory, "README.md"), "not a manifest")
  fs.writeFileSync(path.join(directory, "values.yaml"), "extraObjects:\n- apiVersion: v1\n  kind: ConfigMap\n")
  t.regex((await troupe(["config", "check", "-f", path.join(directory, "values.yaml")])).out, /has no kind/)
  const bad = await troupe(["config", "check", "-f", directory])
  t.regex(bad.err, /^Skipped \S+values.yaml, which is no manifest\.\n$/)
  t.is(bad.code, 2)
  t.true(
    bad.out.includes(
      `pool.yaml:7: IPAddressPool metallb-system/a, spec.addresses: parsing address pool a: invalid CIDR`,
    ),
  )
  t.regex(bad.out, /INVALID \(1 error, 1 warning\)\n$/)
  const json = JSON.parse((await troupe(["config", "check", "-f", directory, "-o", "json"])).out) as JsonObject
  t.like(json, { valid: false, mode: "native", resources: 1 })
})

test("an error is one line with exit code 1", async (t) => {
  for (const [args, message] of [
    [["config", "check", "-f", "/nowhere"], "troupe: /nowhere cannot be read: no such file or directory\n"],
    [["plan", "-f", "-", "--kubeconfig", "/nowhere"], "troupe: kubeconfig /nowhere does not exist\n"],
    [["explain", "service", "web", "--state", "-"], "troupe: Service default/web not found.\n"],
    [["explain", "service", "a/web", "--state", "-"], "troupe: Service a/web not found.\n"],
  ] as const)
    t.deepEqual(await troupe(args, yaml(pool("a", ["10.0.0.0/24"]))), { code: 1, out: "", err: message })
})

test("a file with nothing to check is an error", async (t) => {
  const wrong = await troupe(["config", "check", "-f", "-"], yaml(web))
  t.deepEqual(wrong, {
    code: 1,
    out: "",
    err: "troupe: No metallb.io resources found in - (only Service).\n",
  })
})

test("plan reads files, prints text or JSON, and signals a change by its exit code", async (t) => {
  const directory = temporaryDirectory()
  const state = path.join(directory, "state.yaml")
  fs.writeFileSync(state, yaml(...present))
  const shrunk = yaml(pool("a", ["10.0.0.8/30"]))
  const text = await troupe(["plan", "-f", "-", "--state", state], shrunk)
  t.is(text.code, 0)
  t.regex(
    text.out,
    /^~ IPAddressPool metallb-system\/a\n\nService default\/web\n {2}address {2}10\.0\.0\.1 -> 10\.0\.0\.8 \(pool a\)\n/,
  )
  t.is((await troupe(["plan", "-f", "-", "--state", state, "--exit-code"], shrunk)).code, 2)
  t.is((await troupe(["plan", "-f", "-", "--state", state, "--exit-code"], yaml(pool("a", ["10.0.0.0/24"])))).code, 0)
  const clash = await troupe(["plan", "-f", "-", "--state", state, "-o", "json"], yaml(pool("b", ["10.0.0.0/24"])))
  t.is(clash.code, 2)
  t.like(JSON.parse(clash.out), { valid: false, services: [] })
})

test("a cluster gives the same results as files", async (t) => {
  const server = await startEmbeddedApi({
    listen: [{}],
    definitions: crds,
    conversions: convertersByCrdName,
  })
  t.teardown(() => server.close())
  server.objects.put({ apiVersion: "v1", kind: "Namespace", metadata: { name: "metallb-system" } })
  for (const object of present) {
    const { status, ...rest } = object
    const { clusterIPs: _, ...spec } = (object["spec"] ?? {}) as JsonObject
    server.objects.put({
      ...rest,
      ...(object["spec"] !== undefined && { spec: withContainers(object, spec) }),
      ...(status !== undefined && { status }),
    })
  }
  server.objects.put({ ...peer("old"), apiVersion: "metallb.io/v1beta1" })
  const config = path.join(temporaryDirectory(), "config")
  fs.writeFileSync(config, kubeconfig(server.url))
  const revision = server.revision()
  const at = ["--kubeconfig", config]

  const check = await troupe(["config", "check", ...at])
  t.deepEqual(check, { code: 0, out: "3 resources, mode native: valid\n", err: "" })
  const clash = await troupe(["config", "check", "-f", "-", ...at], yaml(pool("b", ["10.0.0.0/30"])))
  t.is(clash.code, 2)
  t.regex(
    clash.out,
    /^standard input:\d+: IPAddressPool metallb-system\/b, spec\.addresses: CIDR "10\.0\.0\.0\/30" .* overlaps/,
  )

  const shrunk = yaml(pool("a", ["10.0.0.8/30"]))
  const plan = JSON.parse((await troupe(["plan", "-f", "-", ...at, "-o", "json"], shrunk)).out) as JsonObject
  t.like(plan, { valid: true, unchanged: 0 })
  t.deepEqual(plan["notes"], ["resources that the files lack stay. To plan their deletion, add --prune"])
  const [change] = plan["services"] as JsonObject[]
  t.like(change, { service: "default/web", addresses: { before: ["10.0.0.1"], after: ["10.0.0.8"] } })

  const explained = await troupe(["explain", "service", "default/web", ...at])
  t.is(explained.code, 0, explained.err)
  t.regex(explained.out, /^Service default\/web has 10\.0\.0\.1 from pool a\n/)
  t.regex(explained.out, /Layer 2 announcer: n\d\n/)
  t.is(server.revision(), revision, "nothing was written")
})

/** Adds the fields that a Pod requires. */
const withContainers = ({ kind }: JsonObject, spec: JsonObject): JsonObject =>
  kind === "Pod" ? { ...spec, containers: [{ name: "speaker", image: "troupe" }] } : spec

test("the help lists exit codes", async (t) => {
  for (const command of [["config", "check"], ["plan"], ["explain", "service"], ["check"]]) {
    const { code, out } = await troupe([...command, "--help"])
    t.is(code, 0)
    t.regex(out, /Exit code: 0 /)
  }
})
