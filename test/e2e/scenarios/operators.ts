import https from "node:https"
import { type JsonObject, asArray, getObjectAt, asString } from "../../../common/json.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { timeoutMs } from "./daemons.ts"
import { apps, installNamespace, pool, service } from "./objects.ts"
import type { Scenario } from "./scenario.ts"
import type { ScenarioCluster } from "./cluster.ts"

const containers = [{ name: "controller", image: "troupe" }]
const labels = { app: "troupe" }
const pod: JsonObject = {
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: "controller-1", namespace: installNamespace },
  spec: { containers, serviceAccountName: "controller", automountServiceAccountToken: false },
}
const deployment: JsonObject = {
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name: "controller", namespace: installNamespace },
  spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: { containers } } },
}

const owners = (object: JsonObject | undefined): readonly string[] =>
  asArray(getObjectAt(object, "metadata")["ownerReferences"])
    .map((owner) => getObjectAt(owner))
    .map(({ kind, name }) => `${asString(kind)}/${asString(name)}`)

/** Below the ephemeral port range, so that no other socket takes it. */
const metricsPort = 20_000 + (process.pid % 10_000)

const subject = { kind: "ServiceAccount", name: "metrics-reader", namespace: installNamespace }
const metricsReader: readonly JsonObject[] = [
  { apiVersion: "v1", kind: "ServiceAccount", metadata: { name: subject.name, namespace: installNamespace } },
  {
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: "ClusterRole",
    metadata: { name: "troupe-test-metrics-reader" },
    rules: [{ nonResourceURLs: ["/metrics"], verbs: ["get"] }],
  },
  {
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: "ClusterRoleBinding",
    metadata: { name: "troupe-test-metrics-reader" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "troupe-test-metrics-reader" },
    subjects: [subject],
  },
]

/** Returns the status and body of GET /metrics, with an optional token. */
function metrics(token: string | undefined): Promise<{ readonly status: number; readonly text: string }> {
  return new Promise((resolve, reject) => {
    const headers = token === undefined ? {} : { authorization: `Bearer ${token}` }
    const at = { host: "127.0.0.1", port: metricsPort, path: "/metrics", agent: false, rejectUnauthorized: false }
    https
      .get({ ...at, headers }, (answer) => {
        let text = ""
        answer.on("data", (chunk) => {
          text += String(chunk)
        })
        answer.on("end", () => resolve({ status: answer.statusCode ?? 0, text }))
      })
      .on("error", reject)
  })
}

export const operatorScenarios: readonly Scenario[] = [
  {
    name: "the controller's objects are owned by its Pod and its Deployment, and the memberlist Secret is created once",
    async run(t, cluster) {
      const { apply, read, custom, ok } = cluster
      await cluster.daemons.stopController()
      await ok(["delete", "configurationstate", "--all", "-n", installNamespace])
      await apply(pod, deployment)

      const flags = ["--webhook-mode=disabled", "--pod-name=controller-1", "--ml-secret-name=memberlist"]
      const start = () => cluster.daemons.start("controller", ...flags, "--deployment=controller")
      const first = await start()
      await cluster.daemons.ready(first)
      const state = await pollUntil("waiting for the ConfigurationState", timeoutMs, async () => {
        const now = await custom("configurationstates", "controller")
        return getObjectAt(now, "status")["result"] === "Valid" ? now : undefined
      })
      t.deepEqual(owners(state), ["Pod/controller-1"])

      const secret = () => read(`/api/v1/namespaces/${installNamespace}/secrets/memberlist`)
      const made = await pollUntil("waiting for the Secret", timeoutMs, secret)
      t.deepEqual(owners(made), ["Deployment/controller"])
      t.regex(Buffer.from(asString(getObjectAt(made, "data")["secretkey"]), "base64").toString(), /^[A-Za-z0-9+/]{22}$/)

      await cluster.daemons.end(first)
      await cluster.daemons.ready(await start())
      t.deepEqual(await secret(), made)

      await ok([
        "delete",
        "secret/memberlist",
        "pod/controller-1",
        "deployment/controller",
        "-n",
        installNamespace,
        "--wait=false",
      ])
    },
  },
  {
    name: "foreign fields in a Service's status are kept",
    async run(t, { apply, gets, ok, read, waitForCondition }) {
      await apply(pool("p", ["192.0.2.0/29"]), service("web"))
      await gets("web", ["192.0.2.0"])
      const path = `/api/v1/namespaces/${apps}/services/web`
      const theirs = { type: "example.org/Ready", status: "True", reason: "Done", message: "" }
      const since = { lastTransitionTime: "2026-01-01T00:00:00Z" }
      const body = getObjectAt(await read(path))
      const conditions = [...asArray(getObjectAt(body, "status")["conditions"]), { ...theirs, ...since }]
      await ok(
        ["replace", "--raw", `${path}/status`, "-f", "-"],
        JSON.stringify({ ...body, status: { ...getObjectAt(body, "status"), conditions } }),
      )
      await apply(service("web", { metallbAnnotations: { loadBalancerIPs: "192.0.2.3" } }))
      await gets("web", ["192.0.2.3"])
      await waitForCondition("web", /RequestedAddresses/)
      const now = asArray(getObjectAt(await read(path), "status")["conditions"])
      t.true(now.some((condition) => getObjectAt(condition)["type"] === theirs.type))
    },
  },
  {
    name: "an edited or deleted ConfigurationState is restored",
    async run(t, { custom, ok }) {
      const uid = async () => getObjectAt(await custom("configurationstates", "controller"), "metadata")["uid"]
      const before = await pollUntil("waiting for the ConfigurationState", timeoutMs, uid)
      const label = "metallb.io/component-type"
      await ok(["label", "configurationstate", "controller", "-n", installNamespace, `${label}-`])
      await pollUntil("waiting for the label", timeoutMs, async () => {
        const { labels } = getObjectAt(await custom("configurationstates", "controller"), "metadata")
        return getObjectAt(labels)[label] === "controller"
      })
      await ok(["delete", "configurationstate", "controller", "-n", installNamespace])
      const again = await pollUntil("waiting for a new one", timeoutMs, async () => {
        const state = await custom("configurationstates", "controller")
        return getObjectAt(state, "status")["result"] === "Valid" && getObjectAt(state, "metadata")["uid"]
      })
      t.not(again, before)
    },
  },
  {
    name: "/metrics is served only to clients that the API server authorizes",
    needs: "users",
    async run(t, cluster) {
      const { apply, tokenOf, ok } = cluster
      await apply(...metricsReader)
      await cluster.daemons.stopController()
      const daemon = await cluster.daemons.start("controller", "--webhook-mode=disabled", `--port=${metricsPort}`)
      await cluster.daemons.ready(daemon)
      // The controller does not wait for the certificate of this port.
      await pollUntil("waiting for the metrics port", timeoutMs, () => metrics(undefined).catch(() => undefined))
      t.is((await metrics(undefined)).status, 401)
      t.is((await metrics("nonsense")).status, 401)
      t.is((await metrics(await tokenOf("speaker"))).status, 403)
      const { status, text } = await metrics(await tokenOf(subject.name))
      t.is(status, 200)
      t.regex(text, /^metallb_k8s_client_updates_total \d+$/m)
      await ok("delete clusterrole,clusterrolebinding troupe-test-metrics-reader")
      await ok(["delete", "serviceaccount", subject.name, "-n", installNamespace])
    },
  },
  {
    name: "with MetalLB's roles, the controller runs without leader election, logs that, and works otherwise",
    needs: "users",
    async run(t, cluster) {
      const { apply, gets, custom } = cluster
      await cluster.daemons.stopController()
      // MetalLB's roles grant no access to Leases, and only `list` on Nodes.
      const giveBack = [
        await withRules(cluster, `namespaces/${installNamespace}/roles/controller`, (rule) =>
          names(rule, "leases") ? [] : [rule],
        ),
        await withRules(cluster, "clusterroles/metallb-system:controller", (rule) =>
          names(rule, "nodes")
            ? [
                { ...rule, resources: ["services", "namespaces"] },
                { ...rule, resources: ["nodes"], verbs: ["list"] },
              ]
            : [rule],
        ),
      ]
      t.teardown(async () => {
        for (const back of giveBack) await back()
      })

      await apply(pool("p", ["192.0.2.0/29"]), service("web"))
      const daemon = await cluster.daemons.start("controller", "--webhook-mode=disabled")
      await cluster.daemons.ready(daemon)
      await gets("web", ["192.0.2.0"])
      await pollUntil("waiting for the status of the pool", timeoutMs, async () => {
        return getObjectAt(await custom("ipaddresspools", "p"), "status")["assignedIPv4"] === 1
      })

      const alone = `access to the Lease ${installNamespace}/troupe-controller is forbidden`
      const line = daemon.lines().find(({ msg }) => String(msg).startsWith(alone))
      t.is(line?.["level"], "warn")
      t.regex((await daemon.debugGet("/metrics")) ?? "", /^troupe_leader 1$/m)

      const lacking = cluster.daemons
        .forbidden()
        .filter(({ reason }) => reason !== undefined)
        .map(({ reason }) => /cannot \w+ resource "(\w+)"/.exec(String(reason))?.[1])
      t.deepEqual(
        [...new Set(lacking)].filter((resource) => resource !== "leases"),
        ["nodes"],
      )
      await cluster.daemons.end(daemon)
    },
  },
]

const names = (rule: JsonObject, resource: string): boolean => asArray(rule["resources"]).includes(resource)

/** Changes each rule of a role. Returns a function that restores the rules. */
async function withRules(
  { read, ok }: ScenarioCluster,
  role: string,
  change: (rule: JsonObject) => readonly JsonObject[],
): Promise<() => Promise<unknown>> {
  const before = getObjectAt(await read(`/apis/rbac.authorization.k8s.io/v1/${role}`))
  const { name, namespace } = getObjectAt(before, "metadata")
  const replace = (rules: readonly unknown[]) =>
    ok(
      "replace -f -",
      JSON.stringify({ apiVersion: before["apiVersion"], kind: kindOf(role), metadata: { name, namespace }, rules }),
    )
  const rules = asArray(before["rules"])
  await replace(rules.flatMap((rule) => change(getObjectAt(rule))))
  return () => replace(rules)
}

const kindOf = (role: string): string => (role.startsWith("namespaces/") ? "Role" : "ClusterRole")
