import { truncateText } from "../../../common/plain-text.ts"
import { release } from "../../../common/release.ts"
import speakerPod from "../../../deploy/speaker-pod.json" with { type: "json" }
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { podCollection } from "../../../kubernetes/client/connection/collections.ts"
import { getName } from "../../../kubernetes/client/connection/metadata.ts"
import { requestObject } from "../../../kubernetes/client/connection/requests.ts"
import { type ApiObject, getPodTemplate, type Pod } from "../../../kubernetes/objects.ts"
import { getObjectAt } from "../../../common/json.ts"
import { createMigrationFinding, type MigrationFinding } from "./finding.ts"
import { type DetectedInstallation, listSpeakerSets } from "./installed.ts"
import { findHelmRelease } from "./metallb/release.ts"
import { describeSetOption, formatHelmSetOption } from "./metallb/values.ts"

const key = "speaker.connectionDraining.enabled"

/**
 * Finds an admission policy that forbids NET_ADMIN, by sending the speaker's Pod as a dry run with and without it. Other refusals
 * say little, because the Pod's namespace and account may not exist yet.
 */
export async function checkAdmission(
  cluster: Pick<ApiClient, "request">,
  objects: readonly ApiObject[],
  namespace: string,
  installed: DetectedInstallation | undefined,
): Promise<readonly MigrationFinding[]> {
  const helm = installed && findHelmRelease(objects, installed)
  if (getObjectAt(helm?.values, "speaker", "connectionDraining")["enabled"] === false) return []
  if (installed?.isTroupe && installed.version === release.version) return []

  // A policy may exempt the present speakers by their names, labels or account.
  const [daemonSet] = listSpeakerSets(objects, namespace)
  const present = daemonSet && getPodTemplate(daemonSet)
  const metadata = {
    ...(present ?? speakerPod).metadata,
    generateName: `${daemonSet ? getName(daemonSet) : "speaker"}-`,
  }
  const serviceAccountName = getObjectAt(present?.spec)["serviceAccountName"]
  const home = objects.some((one) => one.kind === "Namespace" && getName(one) === namespace) ? namespace : "default"
  async function findRefusal(add: readonly string[]): Promise<string | undefined> {
    const containers = speakerPod.spec.containers.map((container) => ({
      ...container,
      image: `${release.image}:${release.version}`,
      securityContext: { ...container.securityContext, capabilities: { drop: ["ALL"], add } },
    }))
    const spec = { ...speakerPod.spec, serviceAccountName, containers }
    const body = { apiVersion: "v1", kind: "Pod", metadata: { ...metadata, namespace: home }, spec } as Pod
    const answer = await requestObject(cluster, podCollection(home), { verb: "create", query: { dryRun: "All" }, body })
    return !answer.ok && answer.error.kind === "refused" ? answer.error.message : undefined
  }

  const refusal = await findRefusal(["NET_RAW", "NET_ADMIN"])
  if (refusal === undefined) return []
  const other = await findRefusal(["NET_RAW"])
  const isCause =
    other === undefined || (home === namespace && refusal.includes("NET_ADMIN") && !other.includes("NET_RAW"))
  if (!isCause) return []

  const text = `A policy refuses the speaker's Pod with the capability NET_ADMIN, so no speaker would start: "${truncateText(refusal, 300)}". Exempt the speakers, or do without connection draining`
  const subject = "Admission policy"
  if (helm !== undefined)
    return [
      createMigrationFinding(
        "first",
        subject,
        `${text}, and ${describeSetOption(helm)}`,
        formatHelmSetOption(helm, key, "false"),
      ),
    ]
  return [
    createMigrationFinding(
      "first",
      subject,
      `${text}. Without Helm, remove that capability and --connection-draining=auto from the DaemonSet. With Helm, add:`,
      `--set ${key}=false`,
    ),
  ]
}
