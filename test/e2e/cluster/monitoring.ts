import { isDeepStrictEqual } from "node:util"
import type { ExecutionContext } from "ava"
import { parseAllDocuments } from "yaml"
import fs from "node:fs"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { speakerDaemonSet, waitForSpeakers } from "../../dev-cluster/troupe.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { getPanelQuery, listDashboardQueries } from "../../support/deploy/dashboard-queries.ts"
import { type Prometheus, startPrometheus } from "./prometheus.ts"

/** This alert is right whenever the machine that runs the tests is busy. */
const starved = "TroupeNodeStarved"

const scrapedTwice = "up == 1 and count_over_time(up[1m]) > 1"

/** These panels have data only on a busy machine, and only after a change. */
const mayBeEmpty = /^(Problems|Queue latency)/

/** Applies the roles of docs/guides/monitoring.md, and starts Prometheus with their token. */
export async function startMonitoring(t: ExecutionContext, cluster: DevCluster): Promise<Prometheus> {
  const page = fs.readFileSync(new URL("../../../docs/guides/monitoring.md", import.meta.url), "utf8")
  const roles = parseAllDocuments(/^# metrics-role\.yaml\n([^`]+)/m.exec(page)?.[1] ?? "")
  const accounts = ["prometheus", "unauthorized"]
  await cluster.apply([
    { apiVersion: "v1", kind: "Namespace", metadata: { name: "monitoring" } },
    ...accounts.map((name) => ({
      apiVersion: "v1",
      kind: "ServiceAccount",
      metadata: { name, namespace: "monitoring" },
    })),
    ...roles.map((document) => document.toJS() as object),
  ])
  const [reader = "", unauthorized = ""] = await Promise.all(
    accounts.map(async (name) => (await cluster.kubectl(["--namespace=monitoring", "create", "token", name])).trim()),
  )
  const codeFor = async (token: string): Promise<string> => {
    const url = `https://${cluster.layout.nodes[0]?.address}:9120/metrics`
    const silent = ["--silent", "--insecure", "--output", "/dev/null", "--write-out", "%{http_code}"]
    const curl = ["curl", ...silent, "--header", `Authorization: Bearer ${token}`, url]
    return (await runProgram("ip", ["netns", "exec", cluster.layout.client.namespace, ...curl])).out
  }
  t.deepEqual([await codeFor(reader), await codeFor(unauthorized), await codeFor("invalid")], ["200", "403", "401"])
  return startPrometheus(cluster, reader)
}

/** Waits until `read` returns the expected value. If it never does, the test shows the difference. */
async function expectSoon<T>(t: ExecutionContext, read: () => Promise<T>, expected: T): Promise<void> {
  let last: T | undefined
  const isExpected = async () => isDeepStrictEqual((last = await read()), expected)
  await pollUntil("", 60_000, isExpected, 500).catch((error: Error) => t.log(error.message))
  t.deepEqual(last, expected)
}

/** Waits until all five Pods are scraped and no alert's condition holds, not even one that is not yet due. */
export async function expectQuiet(t: ExecutionContext, prometheus: Prometheus): Promise<void> {
  const read = async () => ({
    scraped: (await prometheus.query(scrapedTwice)).length,
    alerts: (await prometheus.query(`ALERTS{alertname!="${starved}"}`)).map(({ labels }) => labels),
    failedRules: await prometheus.listFailedRules(),
  })
  await expectSoon(t, read, { scraped: 5, alerts: [], failedRules: [] })
}

/** Checks that no alert has fired since Prometheus started, and that the dashboard's panels have data. */
export async function expectCleanRecord(t: ExecutionContext, prometheus: Prometheus): Promise<void> {
  await expectQuiet(t, prometheus)
  t.deepEqual(await prometheus.query(`count_over_time(ALERTS{alertstate="firing", alertname!="${starved}"}[1h])`), [])
  const listEmptyPanels = async () => {
    const empty: string[] = []
    for (const { title, expr } of listDashboardQueries(2))
      if (!mayBeEmpty.test(title) && (await prometheus.query(expr)).length === 0) empty.push(title)
    return empty
  }
  await expectSoon(t, listEmptyPanels, ["Imported routes", "Avoided Pods", "BFD sessions", "BFD sessions lost"])
}

/** Breaks one thing after the other, and expects exactly its alert. `owner` announces a layer 2 address. */
export async function expectAlerts(
  t: ExecutionContext,
  cluster: DevCluster,
  prometheus: Prometheus,
  owner: string,
): Promise<void> {
  const kubectl = (...args: readonly string[]) => cluster.kubectl([`--namespace=${systemNamespace}`, ...args])
  const birdc = (...args: readonly string[]) =>
    runProgram("birdc", ["-s", `${cluster.layout.directory}/bird.ctl`, ...args])
  const listFiring = async () => (await prometheus.listFiring()).filter((alert) => !alert.startsWith(starved)).sort()
  const other = cluster.layout.nodes.find(({ name }) => name !== owner)?.name ?? ""
  const sessionDown = `MetalLBBGPSessionDown: ${other} has no BGP session with ${cluster.layout.router.address}:179`
  // The real delays of up to five minutes are tested with promtool.
  prometheus.setDelay(5)

  prometheus.hiddenSpeakers.add(owner)
  await birdc("disable", other.replace("-", ""))
  await expectSoon(t, listFiring, [
    sessionDown,
    `TroupeSpeakerNotScraped: Prometheus gets no metrics from the speaker on ${owner}`,
  ])
  prometheus.hiddenSpeakers.clear()

  // An upgrade that is stuck: the new Pod's image does not exist.
  const patch = (type: string, image: string) => {
    const template = { spec: { containers: [{ name: "speaker", image }] } }
    const rollingUpdate = type === "OnDelete" ? null : { maxUnavailable: 1 }
    return kubectl(
      "patch",
      speakerDaemonSet,
      `--patch=${JSON.stringify({ spec: { updateStrategy: { type, rollingUpdate }, template } })}`,
    )
  }
  const image = await kubectl("get", speakerDaemonSet, "--output=jsonpath={.spec.template.spec.containers[0].image}")
  const deleteSpeaker = () =>
    kubectl("delete", "pods", "--selector=component=speaker", `--field-selector=spec.nodeName=${owner}`)
  await patch("OnDelete", `${image}-missing`)
  await deleteSpeaker()
  const speakerDown = `TroupeSpeakerDown: The speaker on ${owner} is down`
  await expectSoon(t, listFiring, [sessionDown, speakerDown])

  await birdc("enable", other.replace("-", ""))
  await kubectl("scale", "deployment/metallb-controller", "--replicas=0")
  const noLeader = "TroupeControllerLeaders: 0 controllers assign addresses, instead of one"
  await expectSoon(t, async () => (await listFiring()).filter((alert) => alert !== sessionDown), [
    noLeader,
    speakerDown,
  ])
  const problems = await prometheus.query(getPanelQuery("Problems"))
  const shown = problems.map(({ labels }) => `${labels["alert"]}: ${labels["problem"]}`)
  t.true(shown.includes(noLeader) && shown.includes(speakerDown), shown.join("\n"))

  await kubectl("scale", "deployment/metallb-controller", "--replicas=2")
  await patch("RollingUpdate", image)
  await waitForSpeakers(cluster)
  await expectQuiet(t, prometheus)
  t.deepEqual(
    await prometheus.query('count_over_time(ALERTS{alertname=~"TroupeAddress.*", alertstate="firing"}[1h])'),
    [],
  )
}

/** Call this before `node` fails. The result checks that the dashboard counts each of its layer 2 addresses once. */
export async function watchFailover(
  t: ExecutionContext,
  cluster: DevCluster,
  prometheus: Prometheus,
  node: string,
): Promise<() => Promise<void>> {
  // A counter shows an increase only if it was scraped before, and the speakers have just been replaced.
  // `up` does not tell: a new speaker has its predecessor's address, and is scraped under that Pod's name at first.
  const list = ["get", "pods", `--namespace=${systemNamespace}`, "--selector=component=speaker", "--output=name"]
  const listScraped = async () =>
    (await prometheus.query("group by (pod) (troupe_layer2_takeovers_total offset 2s)"))
      .map(({ labels }) => `pod/${labels["pod"]}`)
      .sort()
  await expectSoon(t, listScraped, (await cluster.kubectl(list)).trim().split("\n").sort())
  const held = await prometheus.query(`group by (ip) (metallb_speaker_announced{protocol="layer2", node="${node}"})`)
  const beganMs = Date.now()
  t.true(held.length > 0)
  const count = async () => {
    const stepSeconds = Math.ceil((Date.now() - beganMs) / 1000)
    return (await prometheus.query(getPanelQuery("Addresses taken over", stepSeconds))).reduce(
      (sum, { value }) => sum + value,
      0,
    )
  }
  return () => expectSoon(t, count, held.length)
}
