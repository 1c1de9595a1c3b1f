import { defineCollection } from "../../../kubernetes/client/connection/collections.ts"
import type { ApiObject } from "../../../kubernetes/objects.ts"

const prefix = "svccontroller.k3s.cattle.io"

/** The ServiceLB of k3s runs a DaemonSet for each Service that it manages. No tenant can create one in this namespace. */
export const serviceLbCollection = {
  ...defineCollection("apps/v1", "daemonsets", "DaemonSet", "kube-system"),
  labelSelector: `${prefix}/svcname`,
}

/** Returns the key of the Service for which ServiceLB runs this DaemonSet, or undefined for any other DaemonSet. */
export function findServiceLbTarget({ metadata }: ApiObject): string | undefined {
  const { [`${prefix}/svcname`]: name, [`${prefix}/svcnamespace`]: namespace } = metadata?.labels ?? {}
  return name && `${namespace ?? metadata?.namespace}/${name}`
}
