// Waits until a change has reached the client or MetalLB's reports.
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { succeeds } from "../../dev-cluster/administrator.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"
import type { Backend } from "../../support/metallb/answers.ts"
import { metallb, namespace } from "../cluster/metallb-source.ts"

export const selectPods = (component: string) =>
  `--selector=${metallb.isOld ? "app.kubernetes.io/" : ""}component=${component}`

export function createWaits(cluster: DevCluster, backend: Backend) {
  const { client } = cluster.layout
  /** Runs kubectl in MetalLB's namespace. */
  const system = (...args: string[]) => cluster.kubectl(["--namespace", namespace, ...args])
  const waitFor = (what: string, isDone: () => Promise<boolean>) =>
    pollUntil(`waiting for ${what}`, 150_000, isDone, 300)

  /** Empties the client's ARP and NDP cache. */
  const forget = () => runShellOnHost(client, "ip neigh flush all")
  async function isServed(host: string) {
    await forget()
    const curl = ["curl", "-sf", "--http0.9", "--max-time", "1", "--noproxy", "*", `http://${host}/`]
    return (await runProgram("ip", ["netns", "exec", client.namespace, ...curl])).code === 0
  }

  /** Requests take several paths, so this wants the same result four times. */
  const waitForClient = (host: string, isUp: boolean) =>
    waitFor(`${host} to be ${isUp ? "up" : "down"}`, async () =>
      (await Promise.all([0, 1, 2, 3].map(() => isServed(host)))).every((result) => result === isUp),
    )

  const waitForText = (pattern: RegExp, ...args: string[]) =>
    waitFor(String(pattern), async () => pattern.test(await cluster.kubectl(["get", ...args])))

  /** frr-k8s looks at its sessions only every two minutes, or when one of their objects changes. */
  const waitForSessions = (count: number) =>
    backend === "frr"
      ? waitForMetrics(count > 0 ? /session_up{.*} 1/ : /session_up{.*} 0/, 7473)
      : waitFor(`${count} established sessions`, async () => {
          if (backend === "native") return true
          await succeeds(system("annotate", "--overwrite", "bgpsessionstates", "--all", `look=${Date.now()}`))
          return (await system("get", "bgpsessionstates")).split("Established").length === count + 1
        })

  /** Waits until the metrics of each of an old version's speakers match. */
  const waitForMetrics = (pattern: RegExp, port = 7472) =>
    waitFor(String(pattern), async () => {
      const pods = await system("get", "pods", selectPods("speaker"), "--output=jsonpath={.items[*].metadata.name}")
      const read = (pod: string) =>
        system("get", `--raw=/api/v1/namespaces/${namespace}/pods/${pod}:${port}/proxy/metrics`)
      return (await Promise.all(pods.split(" ").map(read))).every((text) => pattern.test(text))
    })

  const waitForEvent = (name: string, reason: string) =>
    waitForText(/\S/, "events", "-oname", `--field-selector=involvedObject.name=${name},reason=${reason}`)

  /** After each change of a Service, MetalLB announces every 1.1 s for a while. That would overwrite a rival's reply. */
  const waitForQuiet = (ip: string) =>
    waitFor("the last gratuitous ARP", async () => {
      const capture = [
        "timeout",
        "2",
        "tcpdump",
        "--immediate-mode",
        "-nc1",
        "-ieth0",
        `arp src ${ip} and arp dst ${ip}`,
      ]
      return (await runProgram("ip", ["netns", "exec", client.namespace, ...capture])).code === 124
    })

  return {
    system,
    forget,
    isServed,
    waitForClient,
    waitForText,
    waitForSessions,
    waitForMetrics,
    waitForEvent,
    waitForQuiet,
  }
}
