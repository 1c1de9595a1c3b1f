import { mkdirSync, writeFileSync } from "node:fs"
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

test("a variable is a warning, a misspelled field beside it is an error, and plan requires rendered files", async (t) => {
  const files = directoryWith({
    "good.yaml": poolYaml(`addresses: [\${RANGE}], autoAssign: \${AUTO:=true}`),
    "typo.yaml": poolYaml(`addresses: ["\${RANGE}"], autoAsign: true`),
  })
  const { code, out } = await check(`${files}/good.yaml`)
  t.is(code, 0, out)
  t.regex(out, /good\.yaml:4: warning: The variable \$\{RANGE\}[^]*render the files first/)
  t.regex((await check(`${files}/typo.yaml`)).out, /unknown field "spec\.autoAsign"[^]*INVALID/)
  const planned = await plan(files)
  t.is(planned.code, 1)
  t.regex(planned.out, /envsubst/)
})

test("variables without braces and templates are warnings, and other braces are not taken for them", async (t) => {
  const files = directoryWith({
    "envsubst.yaml": poolYaml("addresses: [$RANGE]"),
    "ansible.yaml": poolYaml("addresses: [{{ range }}]"),
    "quoted.yaml": poolYaml('addresses: ["{{ range }}"]'),
    "helm.yaml": `{{- if .Values.pool }}\n${poolYaml("addresses: []")}{{- end }}\n`,
    "alert.yaml": "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: alert}\ndata:\n  text: |\n    {{ $value }}\n",
  })
  const { code, out } = await check(files)
  t.is(code, 0, out)
  t.regex(out, /envsubst\.yaml:4: warning: The variable \$\{RANGE\}/)
  t.deepEqual(out.match(/\w+(?=\.yaml:\d: warning: This is a template)/g), ["ansible", "helm", "quoted"])
  t.is((await plan(`${files}/helm.yaml`)).code, 1)
})

test("kustomize patches are not taken for whole objects", async (t) => {
  const files = directoryWith({
    "kustomization.yaml": "namespace: lb\nresources: [pool.yaml]\npatches: [{path: manual.yaml}, {path: add.yaml}]\n",
    "pool.yaml": poolYaml("addresses: [192.0.2.8/30]"),
    "manual.yaml": poolYaml("autoAssign: false"),
    "add.yaml": "- {op: add, path: /spec/addresses/-, value: 192.0.2.16/30}\n",
  })
  const { code, out } = await check(files)
  t.is(code, 0, out)
  t.is(out.match(/This is a kustomize patch/g)?.length, 2)
  t.like(await check(`${files}/manual.yaml`), { code: 0 })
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

test("--prune refuses a kustomization, and prints the pipe for the outermost one", async (t) => {
  const files = directoryWith({
    "my config/kustomization.yml": kustomization("resources: [base]"),
    "my config/base/kustomization.yaml": kustomization("resources: []"),
    "my config/base/pool.yaml": JSON.stringify(lan),
  })
  const run = (...flags: string[]) => troupe(["plan", "--exit-code", "-R", "-f", files, ...flags]).ended
  const [pruned, kept] = await Promise.all([run("--prune", "--context", "edge"), run("--state", save(cluster))])
  t.deepEqual([pruned.code, kept.code], [1, 0])
  t.is(
    /^.*kubectl.*$/m.exec(pruned.out)?.[0],
    `  kubectl kustomize '${files}/my config' | troupe plan --prune -f - --exit-code --context edge`,
  )
})

test("--prune prints the pipe also for a kustomization that has patches, no header or no other file", async (t) => {
  for (const text of [kustomization("patches: [{patch: '[]'}]"), "resources: [../base]\n", ""]) {
    const files = directoryWith({ "kustomization.yaml": text })
    const { code, out } = await troupe(["plan", "--prune", "-f", `${files}/kustomization.yaml`]).ended
    t.is(code, 1)
    t.true(out.includes(`kubectl kustomize ${files} | troupe plan --prune -f -\n`), out)
  }
})

test("plan fits 80 columns in a pipe, and says what it has checked", async (t) => {
  const requesting = (name: string) =>
    service(name, { annotations: { "metallb.io/address-pool": "unknown".repeat(8) } })
  const files = [pool("fixed", ["10.0.0.0/25"]), pool("lan", ["10.0.0.128/25"]), requesting("shop"), service("new")]
  const { out } = await plan(save(files), ...cluster)
  t.regex(out, /These objects are invalid[^]*election order[^]*^note: /m)
  t.notRegex(out, /^.{81}|score|digest/m)

  const port = await plan(save([web({ ports: [{ port: 81 }] })]), ...cluster)
  t.regex(port.out, /^~ Service default\/web\n\nno address or announcement changes \(1 Service checked\)$/m)
})
