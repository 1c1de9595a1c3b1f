import { release } from "../../../common/release.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { asString, asStringArray, asObjectArray, getObjectAt } from "../../../common/json.ts"
import { readTail, withTruncationNote } from "./log-text.ts"
import type { ApiObject, Container, ContainerStatus, Pod } from "../../../kubernetes/objects.ts"
import { getName } from "../../../kubernetes/client/connection/metadata.ts"

/** A controller or speaker Pod. */
export interface DaemonPod {
  readonly name: string
  /** The Pod's node. It is empty until the Pod is scheduled. */
  readonly node: string
  readonly component: "controller" | "speaker"
  readonly containers: readonly string[]
  /** Containers that have restarted and so have a previous log. */
  readonly restarted: ReadonlySet<string>
  readonly isRunning: boolean
  readonly healthPort: number
  /** True if the Pod runs MetalLB's program, which answers no debug request. */
  readonly isMetallb: boolean
}

const components = ["controller", "speaker"] as const

/** Returns true for a Pod that will never run again. Kubernetes keeps such a Pod after an eviction or a node's shutdown. */
export const hasEnded = ({ status }: ApiObject): boolean =>
  ["Succeeded", "Failed"].includes(asString(getObjectAt(status)["phase"]))

/** Selects the controller and speaker Pods that have not ended. */
export const selectDaemonPods = (pods: readonly Pod[]): readonly DaemonPod[] =>
  selectAllDaemonPods(
    pods.filter((pod) => !hasEnded(pod) && pod.metadata?.labels?.["app.kubernetes.io/component"] !== "frr-k8s"),
  )

/**
 * Selects controller and speaker Pods by their component label or container name. That of frr-k8s is "controller" too.
 * It includes the Pods that have ended, whose logs may explain a fault.
 */
export function selectAllDaemonPods(pods: readonly Pod[]): readonly DaemonPod[] {
  return pods.flatMap((pod) => {
    const { metadata, spec, status } = pod
    const labels = metadata?.labels ?? {}
    const main = asObjectArray(spec?.containers)
    const names = [...asObjectArray(spec?.initContainers), ...main].map(({ name }) => asString(name))
    const component = components.find(
      (candidate) =>
        labels["component"] === candidate ||
        labels["app.kubernetes.io/component"] === candidate ||
        names.includes(candidate),
    )
    if (component === undefined) return []

    const container = main.find(({ name }) => name === component || name === `metallb-${component}`) ?? {}
    // In a shared namespace, other programs have controllers too.
    const isOther = component === "controller" && main.every(runsMetallb) && main.length > 0
    if (isOther && !/metallb|frr/i.test(JSON.stringify([metadata?.name, labels, main]))) return []

    const restarted = listContainerStatuses(pod).filter(({ restartCount }) => Number(restartCount) > 0)
    return [
      {
        name: getName(pod),
        node: asString(spec?.nodeName),
        component,
        containers: names,
        restarted: new Set(restarted.map(({ name }) => asString(name))),
        isRunning: status?.phase === "Running",
        healthPort: readHealthPort(container),
        isMetallb: runsMetallb(container),
      },
    ]
  })
}

/** Tells MetalLB's container from Troupe's. A mirror may rename the image, but only Troupe has the flag `--history-dir`. */
export const runsMetallb = (container: Container): boolean =>
  Boolean(container.image) &&
  !["troupe", release.image].some((name) => container.image?.includes(name)) &&
  readPodFlag(container, "history-dir") === undefined

/** Returns the statuses of a Pod's init containers, and then those of the others. */
export const listContainerStatuses = ({ status }: Pod): readonly ContainerStatus[] =>
  [status?.initContainerStatuses, status?.containerStatuses].flatMap((statuses) => asObjectArray(statuses))

/** Returns the value of a command-line flag of a container, or undefined if it is not set. */
export function readPodFlag(container: Container, flag: string): string | undefined {
  const words = [...asStringArray(container.command), ...asStringArray(container.args)]
  for (const [i, word] of words.entries()) {
    const parts = /^--?([^=]+)(?:=(.*))?$/s.exec(word)
    if (parts?.[1] === flag) return parts[2] ?? words[i + 1]
  }
  return undefined
}

function readHealthPort(container: Container): number {
  const port = Number(readPodFlag(container, "health-probe-port") ?? "17472")
  return Number.isInteger(port) && port > 0 && port < 65_536 ? port : 17472
}

/** Selects the part of a log to read. `limitBytes` keeps the newest part. */
export interface LogOptions {
  readonly namespace: string
  readonly sinceSeconds: number | undefined
  readonly limitBytes: number
}

/** Reads a container's log through the API server. Returns errors as `failure`. */
export async function readLog(
  cluster: Pick<ApiClient, "open">,
  pod: string,
  container: string,
  isPrevious: boolean,
  { namespace, sinceSeconds, limitBytes }: LogOptions,
): Promise<{ readonly text: string } | { readonly failure: string }> {
  const opened = await cluster.open({
    verb: "get",
    path: `/api/v1/namespaces/${namespace}/pods/${pod}/log`,
    resource: "pods/log",
    query: { container, sinceSeconds, timestamps: true, previous: isPrevious || undefined },
    signal: AbortSignal.timeout(120_000),
  })
  if (!opened.ok) return { failure: opened.error.message }
  try {
    return { text: withTruncationNote(await readTail(opened.value, limitBytes)) }
  } catch {
    return { failure: "the log stream was interrupted" }
  }
}
