import { mkdirSync, symlinkSync, writeFileSync } from "node:fs"
import path from "node:path"
import test from "ava"
import { endpoints, machines, node, pool, resource, service } from "../../../support/cli/small-cluster.ts"
import { temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"
import { troupe } from "../../../support/lab/support.ts"

// `config check` and `plan` with files as they are kept in Git repositories.

function directoryWith(files: Readonly<Record<string, string>>): string {
  const directory = temporaryDirectory()
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(path.join(directory, path.dirname(name)), { recursive: true })
    writeFileSync(path.join(directory, name), text)
  }
  return directory
}

const poolYaml = (spec: string, metadata = "name: a") =>
  `apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {${metadata}}\nspec: {${spec}}\n`
const check = (file: string) => troupe(["config", "check", "-f", file]).ended
const save = (items: readonly object[]) =>
  directoryWith({ "list.json": JSON.stringify({ apiVersion: "v1", kind: "List", items }) })
const plan = (file: string, ...items: readonly object[]) => troupe(["plan", "-f", file, "--state", save(items)]).ended

test("the namespace comes from the files, unless the installation has another one", async (t) => {
  const files = directoryWith({ "pool.yaml": poolYaml("addresses: [192.0.2.8/30]", "name: a, namespace: networking") })
  t.like(await check(files), { code: 0 })
  t.regex((await plan(files, node("n1"), service("web"))).out, /none -> 192\.0\.2\.8/)
  const elsewhere = await plan(files, pool("b", ["10.0.0.0/24"]))
  t.is(elsewhere.code, 2)
  t.regex(elsewhere.out, /must be created in metallb-system namespace\s+Use --troupe-namespace/)
})

test("what has yet to be rendered is not checked, and the output names the remedy", async (t) => {
  const remedies = {
    [poolYaml(`addresses: [\${RANGE}], autoAssign: \${AUTO:=true}`)]: /envsubst/,
    [poolYaml("addresses: [$RANGE]")]: /:4: not checked: spec\.addresses\[0\]: .*envsubst/,
    [poolYaml("addresses: [{{ range }}]")]: /helm template/,
    [`{{- if .Values.pool }}\n${poolYaml("addresses: []")}{{- end }}\n`]: /helm template/,
    "- {op: add, path: /spec/addresses/-, value: 192.0.2.16/30}\n": /-k/,
    "": /empty/,
  }
  const good = poolYaml("addresses: [192.0.2.8/30]", "name: good")
  for (const [text, remedy] of Object.entries(remedies)) {
    const files = directoryWith({ "good.yaml": good, "other.yaml": text })
    const [checked, planned] = await Promise.all([check(files), plan(files)])
    t.deepEqual([checked.code, planned.code], [1, 1], text)
    t.regex(checked.out, remedy)
    for (const { out } of [checked, planned]) t.regex(out, /INCOMPLETE, 1 input not checked.*\n$/)
  }
})

test("an error outweighs what is not checked, and the braces of other objects do not matter", async (t) => {
  const alert = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: alert}\ndata:\n  text: |\n    {{ $value }}\n"
  t.like(await check(directoryWith({ "a.yaml": alert, "b.yaml": poolYaml("addresses: [192.0.2.8/30]") })), { code: 0 })
  t.like(await check(directoryWith({ "a.yaml": "", "b.yaml": poolYaml("addresses: [192.0.2.8]") })), { code: 2 })
})

test("a link counts as its file, once, and a byte order mark selects the encoding", async (t) => {
  const text = `\ufeff${poolYaml("addresses: [192.0.2.300/30]")}`
  const utf16 = () => Buffer.from(text.replaceAll("\n", "\r\n"), "utf16le")
  for (const bytes of [Buffer.from(text), utf16(), utf16().swap16()]) {
    const files = directoryWith({ "..data/pool.yaml": "" })
    writeFileSync(`${files}/..data/pool.yaml`, bytes)
    symlinkSync("..data/pool.yaml", `${files}/pool.yaml`)
    for (const flags of [[], ["-R"]]) {
      const { code, out } = await troupe(["config", "check", "-f", files, ...flags]).ended
      t.is(code, 2)
      t.regex(out, /pool\.yaml:4: .*192\.0\.2\.300[^]*\(1 error/)
    }
  }
})

test("an input of more than 64 MiB is refused before its end", async (t) => {
  t.deepEqual(await check("/dev/zero"), {
    code: 1,
    out: "troupe: The input exceeds 64 MiB (while reading /dev/zero).\n",
  })
})

const lan = pool("lan", ["10.0.0.0/24"])
const web = (spec = {}) => service("web", { ip: "10.0.0.1", pool: "lan", spec })
const cluster = [...machines, lan, resource("L2Advertisement", "all"), web(), endpoints("web", "n1")]

test("--prune deletes what the files of several folders lack, and a note names the option", async (t) => {
  const run = (folders: readonly object[], ...flags: string[]) => {
    const files = folders.flatMap((object) => ["-f", save([object])])
    return troupe(["plan", "--exit-code", "--state", save(cluster), ...files, ...flags]).ended
  }
  const [pruned, kept, whole] = await Promise.all([
    run([lan], "--prune"),
    run([lan]),
    run([lan, resource("L2Advertisement", "all")]),
  ])
  t.deepEqual([pruned.code, kept.code, whole.code], [2, 0, 0])
  t.regex(pruned.out, /^- L2Advertisement metallb-system\/all$/m)
  t.regex(pruned.out, /^1 Service would change or be at risk, 0 other Services unchanged$/m)
  t.regex(kept.out, /^note: .*--prune$/m)
  t.notRegex(pruned.out + whole.out, /--prune/)
})

const kustomization = (fields: string) =>
  `apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\n${fields}\n`

test("a kustomization needs -k, unless it only lists the files and nothing is pruned", async (t) => {
  const run = (base: string, ...flags: string[]) => {
    const files = directoryWith({
      "my config/kustomization.yml": kustomization("resources: [base]"),
      "my config/base/kustomization.yaml": base,
      "my config/base/pool.yaml": JSON.stringify(lan),
    })
    return troupe(["plan", "-R", "-f", files, "--state", save(cluster), ...flags]).ended
  }
  const plain = "resources: [pool.yaml]\n"
  const [kept, pruned, ...built] = await Promise.all([
    run(plain),
    run(plain, "--prune"),
    ...[`${plain}patches: [{patch: '[]'}]`, "resources: [pool.yaml, ../../more]", ""].map((text) => run(text)),
  ])
  t.is(kept.code, 0, kept.out)
  t.is(pruned.code, 1)
  t.regex(pruned.out, /: -k '\S+\/my config'\nThe result is INCOMPLETE, 1 input not checked/)
  for (const { code, out } of built) t.like({ code, hasRemedy: out.includes("pass -k") }, { code: 1, hasRemedy: true })
})

test("-k without kubectl says what is missing", async (t) => {
  const ended = await troupe(["config", "check", "-k", "."], { path: temporaryDirectory() }).ended
  t.deepEqual(ended, { code: 1, out: "troupe: The option -k needs kubectl, which is not on the PATH.\n" })
})

test("plan fits 80 columns in a pipe, and says what it has checked", async (t) => {
  const requesting = (name: string) =>
    service(name, { annotations: { "metallb.io/address-pool": "unknown".repeat(8) } })
  const files = [
    pool("fixed", ["10.0.0.0/25"]),
    pool("lan", ["10.0.0.128/25"]),
    requesting("shop"),
    service("new", { spec: { selector: { app: "new" } } }),
  ]
  const { out } = await plan(save(files), ...cluster)
  t.regex(out, /These objects are invalid[^]*election order[^]*^note: /m)
  t.notRegex(out, /^.{81}|score|digest/m)

  const port = await plan(save([web({ ports: [{ port: 81 }] })]), ...cluster)
  t.regex(port.out, /^~ Service default\/web\n\nno address or announcement changes \(1 Service checked\)$/m)
})

test("a resource without a namespace goes where kubectl would put it, unless the user's tool supplies one", async (t) => {
  const web = { ...service("web"), metadata: { name: "web" }, status: undefined }
  const files = directoryWith({ "pool.yaml": poolYaml("addresses: [192.0.2.8/30]"), "web.json": JSON.stringify(web) })
  const run = (...flags: readonly string[]) =>
    troupe(["plan", "-f", files, "--state", save([node("n1")]), ...flags]).ended
  const [plain, named, assumed] = await Promise.all([
    run(),
    run("-n", "metallb-system"),
    run("-n", "shop", "--assume-troupe-namespace"),
  ])
  t.deepEqual([plain.code, named.code, assumed.code], [2, 0, 0])
  t.regex(plain.out, /IPAddressPool default\/a[^]*ignores[^]*--assume-troupe-namespace/)
  t.regex(assumed.out, /IPAddressPool metallb-system\/a[^]*Service shop\/web\s+address\s+none -> 192.0.2.8/)
  t.like(await check(files), { code: 0 })
})

test("a kustomization counts under each of its names, and one that needs options gets the command for them", async (t) => {
  const run = (name: string, text: string) =>
    check(directoryWith({ "pool.yaml": poolYaml("addresses: [192.0.2.8/30]"), [name]: `resources: [pool.yaml${text}` }))
  t.like(await run("Kustomization", "]"), { code: 0 })
  const patched = await run("Kustomization", "]\npatches: []")
  t.is(patched.code, 1)
  t.regex(patched.out, /pass -k/)
  const both = await run("kustomization.yml", ", ../other.yaml]\nhelmCharts: []")
  t.regex(both.out, /-f -: kubectl kustomize --enable-helm --load-restrictor LoadRestrictionsNone \S/)
})

test("an error that a pasted character causes names that character", async (t) => {
  const lines = ["apiVersion: metallb.io/v1beta1", "kind: IPAddressPool", "metadata:", "  name: a"]
  const good = [...lines, "  namespace: metallb-system", "spec:", "  addresses:", "  - 10.0.0.1-10.0.0.9"].join("\n")
  for (const [text, name] of [
    [good.replaceAll("\n  ", "\n\u00a0\u00a0"), /no-break space \(U\+00A0\)/],
    [good.replace("kind: ", "kind:\u00a0"), /Line 2 has a no-break space/],
    [good.replace("1-10", "1\u201310"), /en dash \(U\+2013\)/],
    [good.replace("  - ", "    \u2013 "), /Line 8 has an en dash/],
  ] as const) {
    const files = directoryWith({ "pool.yaml": text })
    for (const { code, out } of await Promise.all([check(files), plan(files, node("n1"))])) {
      t.not(code, 0)
      t.regex(out.replaceAll(/\s+/g, " "), name)
    }
  }
  const unrelated = await check(directoryWith({ "pool.yaml": `# a \u2013 b\n${good}\n  autoasign: true` }))
  t.notRegex(unrelated.out, /en dash/)
})
