import { execFile } from "node:child_process"
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import { fileURLToPath } from "node:url"
import type { ApiRequest, ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { type JsonObject, asArray, getObjectAt, asString } from "../../../common/json.ts"
import { loadApiClient } from "../../../kubernetes/client/connection/load.ts"
import { troupeMain } from "../../../lab/processes.ts"
import { type RunResult, runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { until } from "../../support/until.ts"
import { type Account, Daemons, timeoutMs } from "./daemons.ts"
import { apps, installNamespace, team } from "./objects.ts"
import { type ServiceView, viewOf } from "./service-view.ts"
import type { Server } from "./servers.ts"

const deploy = (file: string) => fileURLToPath(new URL(`../../../deploy/${file}`, import.meta.url))

/** A cluster with Troupe's CRDs and roles, kubectl, and a running controller. */
export class ScenarioCluster {
  readonly server: Server
  readonly directory: string
  readonly #cluster: ApiClient
  readonly daemons: Daemons
  /** True if this run created the namespaces. */
  #ours = false

  private constructor(server: Server, directory: string, cluster: ApiClient) {
    this.server = server
    this.directory = directory
    this.#cluster = cluster
    this.daemons = new Daemons(directory, (account) => this.kubeconfigOf(account))
  }

  /** Applies with kubectl everything that must exist before the controller starts. Stops the server on failure. */
  static async start(server: Server): Promise<ScenarioCluster> {
    const cluster = await loadApiClient({ kubeconfig: server.kubeconfig })
    if (!cluster.ok) {
      await server.stop()
      throw new Error(cluster.error)
    }
    const started = new ScenarioCluster(server, mkdtempSync(path.join(tmpdir(), "troupe-scenarios-")), cluster.value)
    try {
      await started.#refuseIfInUse()
      const labels = { [team]: { team: "blue" } } as Readonly<Record<string, JsonObject>>
      await started.apply(
        ...[installNamespace, apps, team].map((name) => ({
          apiVersion: "v1",
          kind: "Namespace",
          metadata: { name, labels: labels[name] ?? {} },
        })),
      )
      await started.ok(["apply", "--server-side", "-f", deploy("crds"), "-f", deploy("rbac.yaml")])
      await started.waitForCrds()
      await started.daemons.startController()
      return started
    } catch (error) {
      await started.end()
      throw error
    }
  }

  /** Rejects a cluster in use, because the controller assigns addresses to every Service and the scenarios delete objects. */
  async #refuseIfInUse(): Promise<void> {
    const there = await Promise.all(
      [installNamespace, apps, team].map((name) => this.read(`/api/v1/namespaces/${name}`)),
    )
    const services = asArray((await this.read("/api/v1/services"))?.["items"])
    const balanced = services.some((service) => getObjectAt(service, "spec")["type"] === "LoadBalancer")
    if (balanced || there.some((namespace) => namespace !== undefined))
      throw new Error(
        `this cluster is in use: it has LoadBalancer Services, or a namespace ${installNamespace}, ${apps} or ${team}`,
      )
    this.#ours = true
  }

  readonly kubectl = (line: string | readonly string[], input?: string): Promise<RunResult> => {
    const args = typeof line === "string" ? line.split(" ") : line
    const own = ["--kubeconfig", this.server.kubeconfig, "--cache-dir", path.join(this.directory, "kubectl-cache")]
    const options = omitUndefined({ timeoutMs, input })
    return runProgram(process.env["KUBECTL"] || "kubectl", [...own, ...args], options)
  }

  /** Runs kubectl and returns its output. Throws if it fails. */
  readonly ok = async (line: string | readonly string[], input?: string): Promise<string> => {
    const { code, out, error } = await this.kubectl(line, input)
    if (code !== 0) throw new Error(`kubectl ${typeof line === "string" ? line : line.join(" ")}: ${error}`)
    return out
  }

  /** Waits until all CRDs are established. `kubectl wait` fails at once on a CRD that has no conditions yet. */
  async waitForCrds(): Promise<void> {
    let last: RunResult | undefined
    await until(
      async () => (last = await this.kubectl("wait --for=condition=established crd --all")).code === 0,
      () => `established CRDs: ${last?.error}`,
    )
  }

  /** Applies all objects in one `kubectl apply`, in order. */
  readonly apply = (...objects: readonly JsonObject[]): Promise<string> => this.ok("apply -f -", listText(objects))

  /** Applies objects that the server must reject, and returns kubectl's error output. */
  readonly refused = async (...objects: readonly JsonObject[]): Promise<string> => {
    const { code, error } = await this.kubectl("apply --validate=false -f -", listText(objects))
    if (code === 0) throw new Error(`not refused: ${listText(objects)}`)
    return error
  }

  /** Returns the object at an API path, or undefined if it does not exist. */
  readonly read = async (at: string): Promise<JsonObject | undefined> => {
    const [, resource = ""] = /\/([a-z]+)(?:\/[^/]+)?$/.exec(at) ?? []
    const answer = await this.#cluster.request({ verb: "get", path: at, resource, hasExactIntegers: true })
    if (answer.ok) return getObjectAt(answer.value)
    if (answer.error.kind === "refused" && answer.error.status === 404) return undefined
    throw new Error(`${at}: ${answer.error.message}`)
  }

  readonly request = async (request: ApiRequest): Promise<unknown> => {
    const answer = await this.#cluster.request(request)
    if (!answer.ok) throw new Error(`${request.verb} ${request.path}: ${answer.error.message}`)
    return answer.value
  }

  readonly custom = (plural: string, name: string): Promise<JsonObject | undefined> =>
    this.read(`/apis/metallb.io/v1beta1/namespaces/${installNamespace}/${plural}/${name}`)

  readonly see = async (name: string, namespace = apps): Promise<ServiceView> =>
    viewOf(await this.read(`/api/v1/namespaces/${namespace}/services/${name}`))

  /** Returns all Services of both namespaces, by name. */
  readonly seeAll = async (): Promise<ReadonlyMap<string, ServiceView>> => {
    const lists = await Promise.all([apps, team].map((name) => this.read(`/api/v1/namespaces/${name}/services`)))
    return new Map(
      lists
        .flatMap((list) => asArray(list?.["items"]))
        .map((item) => [asString(getObjectAt(item, "metadata")["name"]), viewOf(getObjectAt(item))]),
    )
  }

  /** Waits until the Service has exactly these addresses. */
  readonly gets = async (name: string, addresses: readonly string[], namespace = apps): Promise<ServiceView> =>
    this.#until(name, namespace, `to have ${addresses.join(", ") || "no address"}`, (now) =>
      sameTexts(now.addresses, addresses),
    )

  /** Waits until the Service's condition is False and its `reason: message` matches. */
  readonly waitForFailure = async (name: string, reason: RegExp, namespace = apps): Promise<ServiceView> =>
    this.#until(
      name,
      namespace,
      `to have the condition ${reason}`,
      (now) => now.condition.startsWith("False ") && reason.test(now.condition),
    )

  readonly waitForCondition = async (name: string, what: RegExp, namespace = apps): Promise<ServiceView> =>
    this.#until(name, namespace, `to have the condition ${what}`, (now) => what.test(now.condition))

  async #until(
    name: string,
    namespace: string,
    what: string,
    holds: (now: ServiceView) => boolean,
  ): Promise<ServiceView> {
    let last: ServiceView | undefined
    try {
      return await pollUntil(`waiting for ${name} ${what}`, timeoutMs, async () => {
        last = await this.see(name, namespace)
        return holds(last) ? last : undefined
      })
    } catch (error) {
      const text = error instanceof Error ? error.message : String(error)
      throw new Error(`${text}; it is ${JSON.stringify(last)}`, { cause: error })
    }
  }

  /** Returns the Events of the Service as `type reason: message`, without those of earlier Services of the same name. */
  readonly events = async (name: string, namespace = apps): Promise<readonly string[]> => {
    const { uid } = await this.see(name, namespace)
    const list = await this.read(`/api/v1/namespaces/${namespace}/events`)
    return asArray(list?.["items"])
      .filter((event) => getObjectAt(event, "involvedObject")["uid"] === uid)
      .map((event) => getObjectAt(event))
      .map(({ type, reason, message }) => `${asString(type)} ${asString(reason)}: ${asString(message)}`)
  }

  /** Waits for an Event, because Events are sent after the change that they describe. */
  readonly event = (name: string, text: string, namespace = apps): Promise<true> =>
    pollUntil(`waiting for the Event ${text}`, timeoutMs, async () =>
      (await this.events(name, namespace)).includes(text),
    )

  /** Runs the `troupe` command. */
  readonly troupe = (...args: readonly string[]): Promise<RunResult> =>
    new Promise((resolve) => {
      const line = [troupeMain, ...args, "--kubeconfig", this.server.kubeconfig]
      execFile(process.execPath, line, { timeout: timeoutMs }, (error, out, output) =>
        resolve({ code: error ? (typeof error.code === "number" ? error.code : 127) : 0, out, error: output }),
      )
    })

  /**
   * Returns a kubeconfig with the service account's token, if the server authenticates. `server` overrides the API address,
   * and must be in the server's certificate.
   */
  async kubeconfigOf(account: Account, server?: string): Promise<string> {
    const view = JSON.parse(await this.ok("config view --raw --minify --flatten -o json")) as JsonObject
    const cluster = getObjectAt(asArray(view["clusters"])[0], "cluster")
    const file = path.join(this.directory, `${account}${server === undefined ? "" : "-inside"}.kubeconfig`)
    const content = {
      apiVersion: "v1",
      kind: "Config",
      clusters: [{ name: "c", cluster: { ...cluster, ...(server !== undefined && { server }) } }],
      users: [{ name: account, user: this.server.users ? { token: await this.tokenOf(account) } : {} }],
      contexts: [{ name: account, context: { cluster: "c", user: account } }],
      "current-context": account,
    }
    writeFileSync(file, JSON.stringify(content), { mode: 0o600 })
    return file
  }

  /** Returns a token of a service account in the install namespace. */
  readonly tokenOf = async (account: string): Promise<string> => {
    const answer = await this.request({
      verb: "create",
      path: `/api/v1/namespaces/${installNamespace}/serviceaccounts/${account}/token`,
      resource: "serviceaccounts/token",
      body: { apiVersion: "authentication.k8s.io/v1", kind: "TokenRequest", spec: { expirationSeconds: 7_200 } },
    })
    return asString(getObjectAt(answer, "status")["token"])
  }

  get apiServer(): string {
    return this.#cluster.server
  }

  /** Writes the objects to a file for `-f`, and returns its path. */
  file(name: string, ...objects: readonly JsonObject[]): string {
    const file = path.join(this.directory, name)
    writeFileSync(file, listText(objects))
    return file
  }

  /** Deletes all Services and configuration, so that the next scenario starts clean. */
  async clean(): Promise<void> {
    await this.daemons.settle()
    await this.#removeAll()
    // Pools have their own watch, so the next scenario's Services could still meet the deleted ones.
    let metrics = ""
    await until(
      async () => {
        metrics = (await this.daemons.controller.debugGet("/metrics")) ?? ""
        return metrics.includes("\nmetallb_k8s_client_config_stale_bool 0\n") && !metrics.includes('{pool="')
      },
      () => `the controller has no pools: ${metrics.match(/^metallb_.*/gm)?.join("\n")}`,
    )
  }

  async #removeAll(): Promise<void> {
    for (const namespace of [apps, team]) await this.#deleteAll(`/api/v1/namespaces/${namespace}`, "services")
    for (const plural of customPlurals)
      await this.#deleteAll(`/apis/metallb.io/v1beta1/namespaces/${installNamespace}`, plural)
    await this.#deleteAll(`/apis/metallb.io/v1beta2/namespaces/${installNamespace}`, "bgppeers")
  }

  async #deleteAll(collection: string, plural: string): Promise<void> {
    const list = await this.read(`${collection}/${plural}`)
    const names = asArray(list?.["items"]).map((item) => asString(getObjectAt(item, "metadata")["name"]))
    await Promise.all(
      names.map((name) =>
        this.#cluster.request({ verb: "delete", path: `${collection}/${plural}/${name}`, resource: plural }),
      ),
    )
  }

  async end(): Promise<void> {
    await this.daemons.endAll()
    if (this.server.kind === "given" && this.#ours) {
      await this.#removeAll().catch(() => undefined)
      await this.kubectl(["delete", "namespace", apps, team, installNamespace, "--wait=false"])
    }
    await this.#cluster.close()
    await this.server.stop()
    rmSync(this.directory, { recursive: true, force: true })
  }
}

const customPlurals = [
  "ipaddresspools",
  "l2advertisements",
  "bgpadvertisements",
  "bfdprofiles",
  "communities",
  "servicel2statuses",
  "servicebgpstatuses",
]

const listText = (items: readonly JsonObject[]): string => JSON.stringify({ apiVersion: "v1", kind: "List", items })

const sameTexts = (a: readonly string[], b: readonly string[]) => a.join() === b.join()

/** Reads a manifest from `deploy/`. */
export const deployed = (file: string): string => readFileSync(deploy(file), "utf8")
