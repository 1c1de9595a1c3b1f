import { asStringArray } from "../../../common/json.ts"
import type { BgpMode } from "../../../config/modes.ts"
import { defaultLastResortTaints, parseTaintKeys } from "../../../decisions/announcement/fitness.ts"
import { hasEnded, readPodFlag } from "../connect/pods.ts"
import { type ApiObject, type Container, listContainers } from "../../../kubernetes/objects.ts"

/** Returns the controller's `--lb-class` from its Pod or Deployment, or an empty string if it has none or is not found. */
export function findLoadBalancerClass(objects: Iterable<ApiObject>, installNamespace: string): string {
  return (
    listDaemonContainers(objects, installNamespace, "controller").flatMap(
      (container) => readPodFlag(container, "lb-class") ?? [],
    )[0] ?? ""
  )
}

/** Returns true if a speaker Pod or DaemonSet in the namespace has `--ignore-exclude-lb`. */
export const ignoresExcludeLabel = (objects: Iterable<ApiObject>, installNamespace: string): boolean =>
  listDaemonContainers(objects, installNamespace, "speaker").some((one) => isFlagOn(one, "ignore-exclude-lb"))

/** Returns true if a speaker Pod or DaemonSet in the namespace has `--connection-draining`. */
export const hasDraining = (objects: Iterable<ApiObject>, installNamespace: string): boolean =>
  listDaemonContainers(objects, installNamespace, "speaker").some((one) => isFlagOn(one, "connection-draining"))

/** Returns true if there are controllers, and none has `--address-sources`. */
export function areSourcesOff(objects: Iterable<ApiObject>, installNamespace: string): boolean {
  const containers = listDaemonContainers(objects, installNamespace, "controller")
  return containers.length > 0 && !containers.some((one) => isFlagOn(one, "address-sources"))
}

/** Returns the BGP backend whose rules the admission webhook applies, or undefined if the controllers have turned it off. */
export function findWebhookBackend(objects: readonly ApiObject[], installNamespace: string): BgpMode | undefined {
  const controllers = listDaemonContainers(objects, installNamespace, "controller")
  // Another Pod may serve the webhook for the controllers.
  const modes = objects.flatMap(listContainers).flatMap((container) => readPodFlag(container, "webhook-mode") ?? [])
  const isOff = controllers.length > 0 && controllers.every((one) => readPodFlag(one, "webhook-mode") === "disabled")
  if (isOff && !modes.includes("onlywebhook")) return undefined

  const backend = controllers.flatMap(({ env }) => env ?? []).find(({ name }) => name === "METALLB_BGP_TYPE")?.value
  return backend === "frr" || backend === "frr-k8s" ? backend : "native"
}

function isFlagOn({ command, args }: Container, flag: string): boolean {
  const pattern = new RegExp(`^--?${flag}(=(1|t|true|auto))?$`, "i")
  return [...asStringArray(command), ...asStringArray(args)].some((word) => pattern.test(word))
}

/** Returns the speakers' `--last-resort-taints`, or the default. */
export function findLastResortTaints(objects: Iterable<ApiObject>, installNamespace: string): readonly string[] {
  const [text] = listDaemonContainers(objects, installNamespace, "speaker").flatMap(
    (container) => readPodFlag(container, "last-resort-taints") ?? [],
  )
  return text === undefined ? defaultLastResortTaints : parseTaintKeys(text)
}

function listDaemonContainers(
  objects: Iterable<ApiObject>,
  installNamespace: string,
  component: string,
): readonly Container[] {
  return [...objects]
    .filter((object) => object.metadata?.namespace === installNamespace && !hasEnded(object))
    .flatMap(listContainers)
    .filter(({ name }) => name === component || name === `metallb-${component}`)
}
