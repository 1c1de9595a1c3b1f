import { execSync, execFile } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import ava, { type ExecutionContext } from "ava"
import { dropEmptyFields } from "../../../command/admin/manifests/apply.ts"
import { checkObject } from "../../../command/admin/manifests/check-object.ts"
import { readInput } from "../../../command/admin/manifests/input.ts"
import { readManifestSources } from "../../../command/admin/manifests/sources.ts"
import { dryRunAll } from "../../../command/admin/planning/dry-run.ts"
import { withCluster } from "../../../command/admin/connect/cluster.ts"
import { asObjectArray, asString, getObjectAt, parseJson } from "../../../common/json.ts"
import { crds } from "../../../kubernetes/resources/definitions.ts"
import { findApiServerBinaries, type KubeApiServer, startKubeApiServer } from "../../dev-cluster/programs/api-server.ts"
import { temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { troupe } from "../../support/lab/support.ts"
import { kubeApiServerProgram, kubectlProgram } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { seed } from "../../support/seed.ts"
import { eventually } from "../../support/until.ts"
import { type Forms, mutateExamples, savedForms } from "./manifest-forms.ts"

// The same files go to kubectl with a real API server, and to Troupe.

const test = requires(kubectlProgram, kubeApiServerProgram).serial
const directory = temporaryDirectory()
let started: Promise<KubeApiServer> | undefined
let files = 0

function save(content: string | Buffer, name = `${files++}.yaml`): string {
  const file = path.join(directory, name)
  fs.mkdirSync(path.dirname(file), { recursive: true })
  fs.writeFileSync(file, content)
  return file
}

const kubectl = (kubeconfig: string, ...args: string[]) =>
  new Promise<{ readonly ok: boolean; readonly out: string }>((resolve) =>
    execFile(
      kubectlProgram,
      [`--kubeconfig=${kubeconfig}`, `--cache-dir=${directory}/cache`, ...args],
      (error, out, why) => resolve({ ok: error === null, out: error === null ? out : why }),
    ),
  )

async function start(): Promise<KubeApiServer> {
  const binaries = await findApiServerBinaries()
  if (typeof binaries === "string") throw new Error(binaries)
  const server = await startKubeApiServer(binaries)
  const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: "metallb-system" } }
  const items = [namespace, ...crds.map((crd) => ({ ...crd, spec: { ...crd.spec, conversion: { strategy: "None" } } }))]
  for (const args of [
    ["create", "-f", save(JSON.stringify({ apiVersion: "v1", kind: "List", items }))],
    ["wait", "crd", "--all", "--for=condition=Established"],
  ]) {
    const { ok, out } = await kubectl(server.kubeconfig, ...args)
    if (!ok) throw new Error(out)
  }
  return server
}

ava.after.always(async () => (await started)?.stop())
const getKubeconfig = async () => (await (started ??= start())).kubeconfig

/** Compares the verdicts with and without the API server's help, and the specs that were read. */
async function compare(t: ExecutionContext, forms: Forms): Promise<void> {
  t.timeout(600_000)
  const kubeconfig = await getKubeconfig()
  const verdicts = new Set<boolean>()
  const queue = Object.entries(forms).values()
  const work = () =>
    withCluster({ kubeconfig }, async (cluster) => {
      for (const [title, content] of queue) {
        const file = save(content)
        const real = await kubectl(kubeconfig, "apply", "--dry-run=server", "--output=json", "-f", file)
        const { manifests, errors, unchecked } = readInput(await readManifestSources([file], false))
        const unread = [...errors, ...unchecked]
        const faults = [...unread, ...manifests.flatMap(({ object }) => checkObject(object).errors)]
        const answers = await dryRunAll(cluster, manifests, {
          namespace: "default",
          installNamespace: "metallb-system",
        })
        const refusals = [...unread, ...answers.values().filter(({ outcome }) => outcome !== "accepted")]
        const details = `${title}\nkubectl: ${real.ok || real.out}\ntroupe: ${JSON.stringify([faults, refusals])}`
        // Only the cluster knows its Namespaces, and the versions of Kubernetes' own kinds.
        if (!/namespaces ".*" not found|no matches for kind "Service"/.test(real.out) || faults.length > 0)
          t.is(faults.length === 0, real.ok, details)
        t.is(refusals.length === 0, real.ok, details)
        verdicts.add(real.ok)
        if (real.ok && unread.length === 0)
          t.deepEqual(listSpecs(manifests.map(({ object }) => object)), listSpecs(listSent(real.out)), title)
      }
    })
  await Promise.all([work(), work()])
  t.is(verdicts.size, 2)
}

const listSpecs = (objects: readonly unknown[]) => objects.map((object) => dropEmptyFields(getObjectAt(object, "spec")))

/** kubectl records what it has read in an annotation. */
function listSent(output: string): readonly unknown[] {
  const answer = getObjectAt(parseJson(output))
  return asObjectArray(answer["items"] ?? [answer]).map((object) =>
    parseJson(
      asString(getObjectAt(object, "metadata", "annotations")["kubectl.kubernetes.io/last-applied-configuration"]),
    ),
  )
}

test("files as people save them get kubectl's verdict", (t) => compare(t, savedForms))
test("examples with a slip get kubectl's verdict", async (t) => compare(t, await mutateExamples(seed, 120)))

const plan = async (text: string, ...flags: string[]) =>
  troupe(["plan", "--kubeconfig", await getKubeconfig(), "-f", save(text), ...flags]).ended
const apply = async (t: ExecutionContext, text: string) =>
  t.like(await kubectl(await getKubeconfig(), "apply", "-f", save(text)), { ok: true })
const service = (name: string, spec: string, namespace = "default") =>
  `---\n{apiVersion: v1, kind: Service, metadata: {name: ${name}, namespace: ${namespace}}, spec: {${spec}}}\n`

test("a change of a Service gets kubectl's verdict, also without a dry run", async (t) => {
  const kubeconfig = await getKubeconfig()
  const spec = "type: LoadBalancer, externalTrafficPolicy: Local, ports: [{port: 80, nodePort: 30080}]"
  await apply(t, service("web", spec))
  const state = save((await kubectl(kubeconfig, "get", "service/web", "-o", "yaml", "--show-managed-fields")).out)
  for (const [change, code] of [
    [spec.replace("port: 80", "port: 81"), 0],
    [spec.replace("LoadBalancer", "ClusterIP"), 0],
    ["ports: [{port: 80}]", 0],
    [spec.replace("Local", "Cluster"), 0],
    [`${spec}, loadBalancerClass: example.com/lan`, 2],
    [`${spec}, clusterIP: 10.96.255.254`, 2],
    [`${spec}, ipFamilies: [IPv6]`, 2],
  ] as const) {
    const file = save(service("web", change))
    const [real, live, saved] = await Promise.all([
      kubectl(kubeconfig, "apply", "--dry-run=server", "-f", file),
      plan(service("web", change)),
      troupe(["plan", "--state", state, "-f", file]).ended,
    ])
    t.deepEqual([real.ok ? 0 : 2, live.code, saved.code], [code, code, code], change + live.out + saved.out)
    t.notRegex(live.out, /no dry run/)
    if (code === 0) t.regex(saved.out, /no dry run for Service default\/web/)
  }
  t.is(
    (await kubectl(kubeconfig, "get", "service/web", "-o", "yaml", "--show-managed-fields")).out,
    fs.readFileSync(state, "utf8"),
  )
})

test("plan reports what only the API server knows, and quotes no secret", async (t) => {
  await apply(t, "{apiVersion: v1, kind: Secret, metadata: {name: s, namespace: metallb-system}}")
  for (const [text, reason] of [
    [service("taken", "type: NodePort, ports: [{port: 80, nodePort: 30080}]"), /already\s+allocated/],
    [service("lost", "ports: [{port: 80}]", "absent"), /"absent" not found/],
    ["{apiVersion: example.com/v1, kind: Widget, metadata: {name: w}}", /no kind Widget/],
    [
      "{apiVersion: v1, kind: Secret, metadata: {name: s, namespace: metallb-system}, stringData: {a: Hunter}, typo: 1}",
      /status/,
    ],
    [
      "{apiVersion: v1, kind: Namespace, metadata: {name: default, labels: {a: Hunter}}, typo: 1}",
      /unknown\s+field\s+"typo"/,
    ],
  ] as const) {
    const { code, out } = await plan(text)
    t.is(code, 2, out)
    t.regex(out, reason)
    t.notRegex(out, /Hunter/)
  }
})

test("plan sends no write for a kind that it does not judge, because its server may store a dry run", async (t) => {
  const text = `---\n{apiVersion: apps/v1, kind: Deployment, metadata: {name: d}, spec: {}}
---\n{apiVersion: v1, kind: Secret, metadata: {name: other, namespace: default}}\n${service("judged", "ports: [{port: 80}]")}`
  const { manifests } = readInput(await readManifestSources([save(text)], false))
  const writes: string[] = []
  await withCluster({ kubeconfig: await getKubeconfig() }, (cluster) => {
    const request: typeof cluster.request = (sent) => {
      if (sent.verb !== "get") writes.push(sent.path)
      return cluster.request(sent)
    }
    return dryRunAll({ request }, manifests, { namespace: "default", installNamespace: "metallb-system" })
  })
  t.deepEqual(writes, ["/api/v1/namespaces/default/services"])
})

test("manifests that depend on each other, or on kubectl's merge, get kubectl's verdict", async (t) => {
  const deployment = (strategy: string) =>
    `---\n{apiVersion: apps/v1, kind: Deployment, metadata: {name: app}, spec: {${strategy} selector: {matchLabels: {a: b}},
      template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: x}]}}}}\n`
  const withPort = (name: string, port: number) =>
    service(name, `type: NodePort, ports: [{port: 80, nodePort: ${port}}]`)
  await apply(t, deployment("") + withPort("first", 30090))
  const pod = `---\n{apiVersion: v1, kind: ServiceAccount, metadata: {name: robot}}
---\n{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {serviceAccountName: robot, containers: [{name: c, image: x}]}}\n`
  for (const [text, code] of [
    [deployment("strategy: {type: Recreate},"), 0],
    [pod, 0],
    [withPort("first", 30091) + withPort("second", 30090), 0],
    [withPort("third", 30092) + withPort("fourth", 30092), 2],
  ] as const) {
    const planned = await plan(text)
    const real = await kubectl(await getKubeconfig(), "apply", "-f", save(text))
    t.deepEqual([real.ok ? 0 : 2, planned.code], [code, code], real.out + planned.out)
  }
})

test("an object whose Namespace or CRD comes with it is checked without the API server", async (t) => {
  const namespace = "---\n{apiVersion: v1, kind: Namespace, metadata: {name: shop}}\n"
  const definition = JSON.stringify(crds[0]).replaceAll(crds[0]?.spec.group ?? "", "example.com")
  const [version] = crds[0]?.spec.versions ?? []
  const custom = `---\n{apiVersion: example.com/${version?.name}, kind: ${crds[0]?.spec.names.kind}, metadata: {name: w}}\n`
  const good = await plan(`${definition}\n${custom}${namespace}${service("web", "ports: [{port: 80}]", "shop")}`)
  t.is(good.code, 0, good.out)
  t.regex(good.out, /no dry run for Service shop\/web: its Namespace is among the manifests/)
  t.like(await plan(namespace + service("web", "ports: [{port: 70000}]", "shop")), { code: 2 })
})

test("a viewer gets a plan, and learns what it leaves open", async (t) => {
  const kubeconfig = await getKubeconfig()
  await apply(t, fs.readFileSync("deploy/user-roles.yaml", "utf8"))
  await kubectl(kubeconfig, "create", "clusterrolebinding", "v", "--clusterrole=metallb-system:viewer", "--user=viewer")
  await kubectl(kubeconfig, "create", "rolebinding", "v", "--role=viewer", "--user=viewer", "-n", "metallb-system")
  const viewer = path.join(path.dirname(kubeconfig), "viewer")
  fs.writeFileSync(viewer, fs.readFileSync(kubeconfig, "utf8").replace('"token"', '"as":"viewer","token"'))
  const run = (port: number) =>
    troupe(["plan", "--kubeconfig", viewer, "-f", save(service("new", `ports: [{port: ${port}}]`))]).ended
  await eventually(t, async (t) =>
    t.regex((await run(80)).out, /no dry run for Service default\/new: you may not write it/),
  )
  t.deepEqual([(await run(80)).code, (await run(70_000)).code], [0, 2])
})

const deletePolicies = async () =>
  void (await kubectl(await getKubeconfig(), "delete", "validatingadmissionpolicybindings", "--all"))

test("check finds a policy that forbids NET_ADMIN, also before the namespace exists, and prints the option that helps", async (t) => {
  const kubeconfig = await getKubeconfig()
  t.teardown(deletePolicies)
  const check = (namespace: string) =>
    troupe(["check", `--kubeconfig=${kubeconfig}`, `--troupe-namespace=${namespace}`]).ended
  for (const namespace of ["default", "metallb-system"])
    await kubectl(kubeconfig, "create", "serviceaccount", "default", "-n", namespace)
  t.notRegex((await check("metallb-system")).out, /NET_ADMIN/)
  await apply(
    t,
    `{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: caps}, spec: {
      matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]},
      validations: [{message: too mighty, expression: "!('NET_ADMIN' in object.spec.containers[0].securityContext.capabilities.add)"}]}}
---\n{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: caps},
      spec: {policyName: caps, validationActions: [Deny]}}`,
  )
  for (const namespace of ["metallb-system", "not-yet"])
    await eventually(t, async (t) => {
      const { code, out } = await check(namespace)
      t.is(code, 2, out)
      t.regex(out, /too\s+mighty[^]*--set speaker.connectionDraining.enabled=false/)
    })
  t.is((await kubectl(kubeconfig, "get", "pods", "-n", "metallb-system", "-o", "name")).out, "")
})

test("check sends the DaemonSet's own Pod as its controller would, and says what it could not test", async (t) => {
  const kubeconfig = await getKubeconfig()
  t.teardown(deletePolicies)
  const namespace = "mirrored"
  const check = () => troupe(["check", `--kubeconfig=${kubeconfig}`, `--troupe-namespace=${namespace}`]).ended
  const policy = (name: string, expression: string) =>
    `{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: ${name}}, spec: {
      matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]},
      validations: [{message: ${name}, expression: "${expression}"}]}}
---\n{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: ${name}},
      spec: {policyName: ${name}, validationActions: [Deny]}}`
  await kubectl(kubeconfig, "create", "namespace", namespace)
  await kubectl(kubeconfig, "create", "serviceaccount", "default", "-n", namespace)
  await apply(
    t,
    `{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: speaker, namespace: ${namespace}}, spec: {
      selector: {matchLabels: {app: metallb}}, template: {metadata: {labels: {app: metallb, component: speaker}},
      spec: {containers: [{name: speaker, image: "mirror.example/troupe:0.1.0"}]}}}}
---\n${policy("mirror", "object.spec.containers[0].image.startsWith('mirror.example/')")}
---\n${policy("mighty", "'system:masters' in request.userInfo.groups || size(object.spec.containers[0].securityContext.capabilities.add) < 2")}`,
  )
  await eventually(t, async (t) => t.regex((await check()).out, /no\s+speaker\s+would\s+start[^]*'mighty'/))
  await apply(t, policy("closed", "false"))
  await eventually(t, async (t) => t.regex((await check()).out, /NOT COMPARED[^]*also\s+fails\s+without/))
})

test("check finds a policy that exempts only MetalLB's image, also with Bitnami's name for the container", async (t) => {
  const kubeconfig = await getKubeconfig()
  t.teardown(deletePolicies)
  const namespace = "bitnami"
  await kubectl(kubeconfig, "create", "namespace", namespace)
  await kubectl(kubeconfig, "create", "serviceaccount", "default", "-n", namespace)
  await apply(
    t,
    `{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: metallb-speaker, namespace: ${namespace}}, spec: {
      selector: {matchLabels: {app: metallb}}, template: {metadata: {labels: {app: metallb, component: speaker}},
      spec: {containers: [{name: metallb-speaker, image: "docker.io/bitnami/metallb-speaker:0.15.2",
        securityContext: {capabilities: {add: [NET_RAW]}}}]}}}}
---\n{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: by-image}, spec: {
      matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]},
      validations: [{message: not-exempt, expression: "object.spec.containers.all(c, c.image.contains('/bitnami/') || !('NET_ADMIN' in c.securityContext.capabilities.add))"}]}}
---\n{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: by-image},
      spec: {policyName: by-image, validationActions: [Deny]}}`,
  )
  await eventually(t, async (t) => {
    const { out } = await troupe(["check", `--kubeconfig=${kubeconfig}`, `--troupe-namespace=${namespace}`]).ended
    t.regex(out, /no\s+speaker\s+would\s+start[^]*not-exempt/)
  })
})

test("a dry run that the API server cannot decide makes the plan incomplete", async (t) => {
  await apply(
    t,
    `{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: down}, webhooks: [
      {name: down.example.com, admissionReviewVersions: [v1], sideEffects: None, clientConfig: {service: {name: absent, namespace: default}},
       rules: [{apiGroups: [metallb.io], apiVersions: [v1beta1], operations: [CREATE], resources: [communities]}]}]}`,
  )
  await eventually(t, async (t) => {
    const { code, out } = await plan(
      "{apiVersion: metallb.io/v1beta1, kind: Community, metadata: {name: c, namespace: metallb-system}}",
    )
    t.is(code, 1, out)
    t.regex(out, /down\.example\.com[^]*\nThe plan is INCOMPLETE, 1 input not checked\.\n$/)
  })
})

requires("kubectl").serial("-k checks what kustomize builds, and a failed build is an error", async (t) => {
  save(savedForms["plain"] ?? "", "site/pool.yaml")
  const check = (fields: string) =>
    troupe(["config", "check", "-k", path.dirname(save(fields, "site/kustomization.yaml"))]).ended
  t.like(await check("resources: [pool.yaml]"), { code: 0 })
  const patch = "- {op: add, path: /spec/addresses/-, value: 192.0.2.300/30}"
  const patched = await check(`resources: [pool.yaml]\npatches: [{target: {name: a}, patch: "${patch}"}]`)
  t.is(patched.code, 2)
  t.regex(patched.out, /192\.0\.2\.300/)
  const failed = await check("resources: [absent.yaml]")
  t.is(failed.code, 1)
  t.regex(failed.out, /^troupe: kubectl kustomize \S+ has failed\. .*absent\.yaml/)

  const chart = await check("helmCharts: [{name: tiny, valuesInline: {key: hunter2}}]")
  t.regex(chart.out, /must specify --enable-helm\n.*-f -: kubectl kustomize --enable-helm /)
  t.notRegex(chart.out, /hunter2/)
  t.notRegex((await check('resources: [pool.yaml]\npatches: [{patch: "password: hunter2"}]')).out, /hunter2/)
  save(savedForms["plain"] ?? "", "outside.yaml")
  const [, command = ""] = /-f -: (.*)/.exec((await check("resources: [../outside.yaml]")).out) ?? []
  t.regex(execSync(command, { encoding: "utf8" }), /kind: IPAddressPool/)
})
