import { asObjectArray, getObjectAt } from "../../../common/json.ts"
import { truncateText } from "../../../common/plain-text.ts"
import { release } from "../../../common/release.ts"
import speakerPod from "../../../deploy/speaker-pod.json" with { type: "json" }
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { podCollection } from "../../../kubernetes/client/connection/collections.ts"
import type { ApiFailure } from "../../../kubernetes/client/connection/failure.ts"
import { getName } from "../../../kubernetes/client/connection/metadata.ts"
import { requestObject } from "../../../kubernetes/client/connection/requests.ts"
import { type ApiObject, getPodTemplate, type Pod } from "../../../kubernetes/objects.ts"
import { createMigrationFinding, type MigrationFinding } from "./finding.ts"
import { type DetectedInstallation, findDaemonContainer, listSpeakerSets } from "./installed.ts"
import { findHelmRelease } from "./metallb/release.ts"
import { describeSetOption, formatHelmSetOption } from "./metallb/values.ts"

const key = "speaker.connectionDraining.enabled"
const subject = "Admission policy"
/** It creates the speakers' Pods. A policy may spare an administrator. */
const creator = "system:serviceaccount:kube-system:daemon-set-controller"

/** Finds an admission policy that forbids NET_ADMIN, by sending the speaker's Pod as a dry run with and without it. */
export async function checkAdmission(
  cluster: Pick<ApiClient, "request">,
  objects: readonly ApiObject[],
  namespace: string,
  installed: DetectedInstallation | undefined,
): Promise<readonly MigrationFinding[]> {
  const helm = installed && findHelmRelease(objects, installed)
  if (getObjectAt(helm?.values, "speaker", "connectionDraining")["enabled"] === false) return []
  if (installed?.isTroupe && installed.version === release.version) return []

  const [daemonSet] = listSpeakerSets(objects, namespace)
  const home = objects.some((one) => one.kind === "Namespace" && getName(one) === namespace) ? namespace : "default"
  async function findRefusal(
    add: readonly string[],
    as: string | undefined,
    hasOurImage = daemonSet === undefined,
  ): Promise<ApiFailure | undefined> {
    const body = buildPod(daemonSet, home, add, hasOurImage)
    const request = { verb: "create", query: { dryRun: "All" }, body, as } as const
    const answer = await requestObject(cluster, podCollection(home), request)
    return answer.ok ? undefined : answer.error
  }

  const capabilities = ["NET_RAW", "NET_ADMIN"]
  const first = await findRefusal(capabilities, creator)
  const as = first?.message.includes("cannot impersonate") ? undefined : creator
  const ofInstalled = as === undefined ? await findRefusal(capabilities, as) : first
  // A policy may exempt MetalLB by its image.
  const triesOurImage = ofInstalled === undefined && installed?.isTroupe === false
  const refusal = triesOurImage ? await findRefusal(capabilities, as, true) : ofInstalled
  // Without a DaemonSet, the Pod's namespace and account may not exist yet, so no result would be certain.
  const reportUntested = (why: string) =>
    daemonSet ? [createMigrationFinding("unknown", subject, `A rule against NET_ADMIN may remain unseen, ${why}`)] : []
  if (refusal === undefined)
    return as ? [] : reportUntested("because it may spare you, and you may not impersonate the DaemonSet controller")
  if (refusal.kind === "unreachable") return reportUntested(`because ${refusal.message}`)

  const other = await findRefusal(["NET_RAW"], as, triesOurImage || daemonSet === undefined)
  // The installed image passed, so this is a rule on registries, and the user will name a mirror.
  if (triesOurImage && other !== undefined) return []
  const isCause =
    other === undefined ||
    (home === namespace && refusal.message.includes("NET_ADMIN") && !other.message.includes("NET_RAW"))
  if (!isCause)
    return reportUntested(`because the dry run also fails without it: "${truncateText(other.message, 300)}"`)

  const text = `A policy refuses the speaker's Pod with the capability NET_ADMIN, so no speaker would start: "${truncateText(refusal.message, 300)}". Exempt the speakers, or do without connection draining`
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

/** Takes the DaemonSet's own Pod if there is one, because a policy may go by its image, names, labels or account. */
function buildPod(
  daemonSet: ApiObject | undefined,
  namespace: string,
  add: readonly string[],
  hasOurImage: boolean,
): Pod {
  const template = daemonSet ? getPodTemplate(daemonSet) : speakerPod
  const name = (daemonSet && findDaemonContainer(daemonSet, "speaker")?.name) ?? "speaker"
  const containers = asObjectArray(getObjectAt(template.spec)["containers"]).map((container) => {
    if (container["name"] !== name) return container
    const securityContext = { ...getObjectAt(container, "securityContext"), capabilities: { drop: ["ALL"], add } }
    return { ...container, securityContext, ...(hasOurImage && { image: `${release.image}:${release.version}` }) }
  })
  const metadata = { ...template.metadata, namespace, generateName: `${daemonSet ? getName(daemonSet) : "speaker"}-` }
  const spec = { ...template.spec, containers, ...(!daemonSet && { serviceAccountName: undefined }) }
  return { apiVersion: "v1", kind: "Pod", metadata, spec }
}
