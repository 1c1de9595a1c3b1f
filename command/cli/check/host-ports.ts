import { asString, type JsonObject } from "../../../common/json.ts"
import { getName, getNamespace } from "../../../kubernetes/client/connection/metadata.ts"
import { indexByKind, listContainers, type Pod } from "../../../kubernetes/objects.ts"
import { hasEnded } from "../../admin/connect/pods.ts"
import { createMigrationFinding, type MigrationFinding } from "./finding.ts"
import type { DetectedInstallation } from "./installed.ts"
import { findHelmRelease } from "./metallb/release.ts"
import { getEffectiveValue, getHelmValueKeys, predictSettings, type WorkloadSettings } from "./metallb/settings.ts"
import { readWorkloads } from "./metallb/workloads.ts"

const gossipFlag = "--ml-bindport"

/** Reports the Pods that have a host port on which Troupe's speakers would listen. */
export function* checkHostPorts(
  objects: readonly JsonObject[],
  installed: DetectedInstallation | undefined,
): Iterable<MigrationFinding> {
  const settings = predictSpeaker(objects, installed)
  const pods = indexByKind(objects)("Pod").filter((pod) => getNamespace(pod) !== installed?.namespace && !hasEnded(pod))

  for (const flag of [...(settings.get("--ml-labels") ? [gossipFlag] : []), "--port", "--health-probe-port"]) {
    const port = Number(getEffectiveValue("speaker", settings, flag))
    const owner = pods.find((pod) => usesHostPort(pod, port, flag === gossipFlag ? ["TCP", "UDP"] : ["TCP"]))
    if (owner === undefined) continue
    yield createMigrationFinding(
      "first",
      `port ${port}`,
      `Pod ${getNamespace(owner)}/${getName(owner)} uses this host port, which the speaker needs. The Helm value ${getHelmValueKeys("speaker")[flag]} gives the speaker another port.`,
    )
  }
}

function predictSpeaker(objects: readonly JsonObject[], installed: DetectedInstallation | undefined): WorkloadSettings {
  const defaults = predictSettings("speaker")
  const workloads = installed ? readWorkloads(objects, installed, findHelmRelease(objects, installed)) : []
  const { before = defaults, after } = workloads.find(({ component }) => component === "speaker") ?? {}

  // Without the Helm values, assume that they have set everything except MetalLB's old default for metrics.
  const settings = new Map(after ?? [...before].filter(([flag, value]) => flag !== "--port" || value !== "7472"))
  // Both kinds of speakers must gossip with each other, so `checkSettings` demands that this port stays.
  return settings.set(
    gossipFlag,
    before.get(gossipFlag) || settings.get(gossipFlag) || asString(defaults.get(gossipFlag)),
  )
}

const usesHostPort = (pod: Pod, port: number, protocols: readonly string[]): boolean =>
  listContainers(pod)
    .flatMap(({ ports }) => ports ?? [])
    .filter(({ protocol }) => protocols.includes(protocol ?? "TCP"))
    .some(({ hostPort, containerPort }) => port === (hostPort || (pod.spec?.hostNetwork ? containerPort : undefined)))
