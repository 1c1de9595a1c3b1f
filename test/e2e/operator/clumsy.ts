// An operator who slips: seeded sequences of the commands that we print, from the README's installation.
// No step removes a pool or an advertisement. So each Service must keep its first address, and that must stay advertised.
//
//   unshare --net node test/e2e/operator/clumsy.ts FIRST-LAST
import assert from "node:assert/strict"
import { pollUntil } from "../../../lab/wait.ts"
import { asStringArray, getObjectAt } from "../../../common/json.ts"
import { serviceCollection } from "../../../kubernetes/client/connection/collections.ts"
import { getName } from "../../../kubernetes/client/connection/metadata.ts"
import { mergePatch } from "../../../kubernetes/client/connection/requests.ts"
import { configurationCollections } from "../../../kubernetes/client/watch/parse/configuration.ts"
import { kubernetesVersion } from "../../dev-cluster/programs/build.ts"
import { randomFrom } from "../../support/liveness/model.ts"
import { type ChartCluster, limitMs, namespace, startChartCluster } from "./cluster.ts"
import { findCommands, install, rollbacks, uninstall, upgrades, upgradeStart } from "./commands.ts"

const stepsPerSeed = 6
const collections = configurationCollections(namespace)
const kubectl = `kubectl -n ${namespace}`
const upgrade = `helm upgrade metallb deploy/chart -n ${namespace}`
/** Helm refuses objects that `helm template` and kubectl have made. */
const takeOver = "--take-ownership"
const [, range = ""] = /initialAddresses=\{(.*?)\}/.exec(install) ?? []
const services = "/api/v1/namespaces/default/services"

/** Each one replaces or shrinks the README's range. */
const wrongRanges = ["192.0.2.200-192.0.2.220", "192.0.2.240/31", "192.0.2.245-192.0.2.254", "2001:db8::/120"]

class Operator {
  readonly #cluster: ChartCluster
  readonly #pick: <T>(all: readonly T[]) => T
  readonly #addresses = new Map<string, string>()
  readonly #log: string[] = []
  #notes = ""
  #revision = 0

  constructor(cluster: ChartCluster, seed: number) {
    const random = randomFrom(seed)
    this.#cluster = cluster
    this.#pick = (all) => all[Math.floor(random() * all.length)] ?? assert.fail("there is nothing to pick")
  }

  async play(): Promise<void> {
    try {
      // A load balancer that is gone has left these addresses, in an order that a new allocation would not give.
      await this.#addService("database", "192.0.2.245")
      await this.#addService("web", "192.0.2.240")
      await this.#run(install, true)
      await this.#addService("dns")
      for (let step = 0; step < stepsPerSeed; step++) await this.#slip()
      await this.#finish()
    } catch (error) {
      console.log(this.#log.join("\n"))
      throw error
    }
  }

  async #slip(): Promise<void> {
    const flag = this.#pick(["--reset-then-reuse-values", "--reset-then-reuse-values", "--reuse-values", "", ""])
    const withFlag = (command: string) => this.#run(command.replace("--reset-then-reuse-values", flag))
    const addresses = this.#pick(["", ...[range, ...wrongRanges].map((one) => `--set 'initialAddresses={${one}}'`)])
    const steps = [
      () => withFlag(this.#pick(upgrades)),
      () => withFlag(this.#pick([...findCommands(this.#notes, upgradeStart), ...upgrades.slice(0, 1)])),
      () => this.#run(`${upgrade} ${flag} --set 'initialAddresses={${this.#pick(wrongRanges)}}'`),
      () =>
        this.#run(`${upgrade} ${flag} --set 'initialAddresses={${this.#pick(wrongRanges)}}'`).then(() =>
          this.#recreate(),
        ),
      () => this.#run(this.#pick(rollbacks).replace("REVISION", String(this.#pick([1, 2, this.#revision])))),
      () =>
        this.#run(
          `helm template metallb deploy/chart -n ${namespace} --kube-version ${kubernetesVersion} --set crds.enabled=false ${addresses} | kubectl apply -f -`,
        ),
      () => this.#run(uninstall).then(() => this.#run(`${install} ${takeOver}`, true)),
      () => this.#run(`${upgrade} ${flag} --set ${this.#pick(["initialAddresses=null", "initialAddresses=dhcp"])}`),
      () => this.#run(`${kubectl} delete configmap troupe-initial-pool`).then(() => this.#restart()),
      () => this.#restart(),
      () =>
        this.#grow(
          `${kubectl} patch ipaddresspool initial --type=json -p '[{"op": "add", "path": "/spec/addresses/-", "value": "203.0.113.2/32"}]'`,
          "203.0.113.2",
        ),
    ]
    await this.#pick(steps)()
  }

  async #grow(command: string, ip: string): Promise<void> {
    if ([...this.#addresses.values()].includes(ip)) return this.#restart()
    await this.#run(command)
    const pools = await this.#cluster.list(collections.pools)
    if (JSON.stringify(pools.map((pool) => getObjectAt(pool, "spec"))).includes(`${ip}/32`))
      await this.#addService(`late-${this.#addresses.size}`, undefined, ip)
  }

  /** The pool must also stay as it is while no Service uses it. */
  async #recreate(): Promise<void> {
    const before = new Map(this.#addresses)
    this.#addresses.clear()
    await this.#run(`kubectl delete services ${[...before.keys()].join(" ")}`, true)
    await this.#restart()
    for (const name of before.keys()) await this.#addService(name)
    assert.deepEqual(this.#addresses, before)
  }

  async #restart(): Promise<void> {
    await this.#cluster.stopController()
    await this.#run("true")
  }

  async #finish(): Promise<void> {
    await this.#cluster.stopController()
    // Helm does not remove the roles that only `helm template` has made.
    const kinds = "ipaddresspools,l2advertisements,roles,rolebindings,configmaps,leases,events"
    const { isOk, text } = await this.#cluster.sh(
      `${uninstall}; ${kubectl} delete ${kinds} --all --wait=false; kubectl delete services ${[...this.#addresses.keys()].join(" ")}`,
    )
    assert.ok(isOk, text)
  }

  /** Runs a command, waits for the controller, and checks the Services. */
  async #run(command: string, mustSucceed = false): Promise<void> {
    const cluster = this.#cluster
    const { isOk, text } = await cluster.sh(command)
    this.#log.push(`$ ${command}${isOk ? "" : `\n  ${text.trim()}`}`)
    assert.ok(isOk || !mustSucceed, text)
    if (text.includes("NOTES:")) this.#notes = text
    this.#revision = Number(/^REVISION: (\d+)/m.exec(text)?.[1] ?? this.#revision)
    await cluster.syncController()
    await this.#check()
  }

  async #addService(name: string, shown?: string, requested?: string): Promise<void> {
    const { api } = this.#cluster
    const spec = { type: "LoadBalancer", ports: [{ port: 80 }], loadBalancerIP: requested }
    await api.request({ verb: "create", path: services, resource: "services", body: { metadata: { name }, spec } })
    if (shown !== undefined)
      await api.request({
        verb: "patch",
        path: `${services}/${name}/status`,
        resource: "services/status",
        contentType: mergePatch,
        query: { fieldManager: "controller" },
        body: { status: { loadBalancer: { ingress: [{ ip: shown }] } } },
      })
    const read = async () => (await this.#listServices()).find((one) => one.name === name)?.ip
    this.#addresses.set(name, await pollUntil(`waiting for the address of ${name}`, limitMs, read))
  }

  async #listServices() {
    return (await this.#cluster.list(serviceCollection))
      .filter(({ spec }) => spec?.type === "LoadBalancer")
      .map((service) => ({
        name: getName(service),
        ip: service.status?.loadBalancer?.ingress?.[0]?.ip ?? undefined,
        pool: service.metadata?.annotations?.["metallb.io/ip-allocated-from-pool"] ?? "initial",
      }))
  }

  async #check(): Promise<void> {
    const cluster = this.#cluster
    const found = await this.#listServices()
    assert.deepEqual(new Map(found.map(({ name, ip }) => [name, ip])), this.#addresses)
    const pools = (await cluster.list(collections.pools)).map(getName)
    const selections = (await cluster.list(collections.l2Advertisements)).map((advertisement) =>
      asStringArray(getObjectAt(advertisement, "spec")["ipAddressPools"]),
    )
    for (const { name, pool } of found) {
      const isAdvertised = selections.some((names) => names.length === 0 || names.includes(pool))
      assert.ok(pools.includes(pool) && isAdvertised, `the pool ${pool} of ${name} is gone, or not advertised`)
    }
  }
}

const [first = 1, last = first] = (process.argv[2] ?? "1").split("-").map(Number)
const cluster = await startChartCluster()
try {
  for (let seed = first; seed <= last; seed++) {
    console.log(`seed ${seed}`)
    await new Operator(cluster, seed).play()
  }
} finally {
  await cluster.stop()
}
