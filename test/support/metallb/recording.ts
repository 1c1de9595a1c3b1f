// The objects and connections of real runs against MetalLB. `test/e2e/metallb/nightly.ts --record` writes them.
import fs from "node:fs"
import type { ClusterState } from "../../../command/admin/health/cluster-state.ts"
import { createObjectSet } from "../../../command/admin/manifests/objects.ts"
import { asArray, type JsonObject } from "../../../common/json.ts"
import type { ClientMachine, NetworkEvidence } from "../../../diagnosis/input.ts"
import type { Backend, Trouble } from "./answers.ts"
import { getNamespace } from "../../../kubernetes/client/connection/metadata.ts"

export interface Recording extends Pick<ClusterState, "metallbReports"> {
  readonly objects: readonly JsonObject[]
  readonly machine: ClientMachine
  readonly network: NetworkEvidence
}

/** In these lists, an object is an index. The file stores each object once. */
const lists = ["objects", "frrPods"]

const getPath = (backend: Backend) => new URL(`../recordings/metallb-${backend}.json`, import.meta.url)

export function readRecordings(backend: Backend): ReadonlyMap<Trouble, Recording> {
  if (!fs.existsSync(getPath(backend))) return new Map()
  const text = fs.readFileSync(getPath(backend), "utf8")
  const { stored, cases } = JSON.parse(text) as { stored: readonly unknown[]; cases: object }
  const expand = (key: string, value: unknown) =>
    lists.includes(key) ? asArray(value).map((i) => stored[Number(i)]) : value
  return new Map(Object.entries(JSON.parse(JSON.stringify(cases), expand) as object) as [Trouble, Recording][])
}

/** The fields that no diagnosis reads. */
const unread = new Set(
  `managedFields resourceVersion generateName ownerReferences kubectl.kubernetes.io/last-applied-configuration volumes volumeMounts
  livenessProbe readinessProbe startupProbe securityContext resources tolerations initContainers initContainerStatuses images nodeInfo
  allocatable capacity lastHeartbeatTime lastTransitionTime lastUpdateTime lastProbeTime valueFrom imageID containerID user command
  terminationMessagePath terminationMessagePolicy imagePullPolicy affinity runtimeHandlers allocatedResources creationTimestamp
  endpoints.kubernetes.io/last-change-trigger-time`.split(/\s+/),
)

/** Adds a case to the file, or replaces it. */
export function writeRecording(backend: Backend, trouble: Trouble, recording: Recording): void {
  const indexes = new Map<string, number>()
  const store = (text: string) => indexes.get(text) ?? indexes.set(text, indexes.size).size - 1
  const format = (value: unknown): string =>
    JSON.stringify(value, (key, inner: unknown) =>
      lists.includes(key) ? asArray(inner).map(format).map(store) : unread.has(key) ? undefined : inner,
    )
  const cases = [...new Map(readRecordings(backend)).set(trouble, recording)].map(
    ([name, one]) => `"${name}": ${format(one)}`,
  )
  fs.writeFileSync(
    getPath(backend),
    `{"stored": [\n${[...indexes.keys()].join(",\n")}\n], "cases": {\n${cases.join(",\n")}\n}}\n`,
  )
}

/** Returns what `gatherClusterState` returned in the recorded run. */
export const toClusterState = ({ objects, metallbReports }: Recording): ClusterState => ({
  objects: createObjectSet(objects, "metallb-system"),
  hasAllPods: true,
  // They are among the objects.
  workloads: [],
  installNamespace: getNamespace(objects.find(({ kind }) => kind === "IPAddressPool") ?? {}),
  loadBalancerClass: "",
  statuses: [],
  silent: new Map(),
  nowMs: 0,
  ...(metallbReports && { metallbReports }),
})
