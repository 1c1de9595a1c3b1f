// The settings that give a cluster without kube-proxy's netfilter rules what Troupe's own rules give the others.
import { asArray, type JsonObject } from "../../../common/json.ts"
import { getName, getNamespace } from "../../../kubernetes/client/connection/metadata.ts"
import { type ApiObject, indexByKind } from "../../../kubernetes/objects.ts"
import { createMigrationFinding, type MigrationFinding } from "./finding.ts"
import { findDaemonContainer, type MetallbComponent } from "./installed.ts"
import { readKubeProxy } from "./metallb/environment.ts"

/** Returns Cilium's settings. A ConfigMap of that name counts only beside the agents, because any tenant can create one. */
function findCiliumSettings(objects: readonly JsonObject[]): Readonly<Record<string, string | undefined>> {
  const listKind = indexByKind(objects)
  const namespaces = listKind("DaemonSet").flatMap((one) => (getName(one) === "cilium" ? getNamespace(one) : []))
  const isOwn = (one: ApiObject) => getName(one) === "cilium-config" && namespaces.includes(getNamespace(one))
  return listKind("ConfigMap").find(isOwn)?.data ?? {}
}

function describeDsr(settings: ReturnType<typeof findCiliumSettings>): string {
  const values = "Cilium keeps them with its Helm values loadBalancer.algorithm=maglev and loadBalancer.mode=dsr"
  if (settings["routing-mode"] === "native") return `${values}.`
  if (settings["tunnel-protocol"] === "geneve") return `${values}, and loadBalancer.dsrDispatch=geneve.`
  return "Cilium's DSR would keep them, but Cilium refuses to start with DSR and VXLAN."
}

/** Yields the settings that this cluster's data plane calls for, unless it has them. */
export function* checkDataPlane(objects: readonly JsonObject[], namespace: string): Iterable<MigrationFinding> {
  const hasFlag = (component: MetallbComponent, flag: string) =>
    objects.some(
      (one) => getNamespace(one) === namespace && asArray(findDaemonContainer(one, component)?.args).includes(flag),
    )
  const cilium = findCiliumSettings(objects)
  // Before Cilium 1.14, the value was "strict".
  const isReplaced = ["true", "strict"].includes(cilium["kube-proxy-replacement"] ?? "")
  const isIpvs = readKubeProxy(objects)["mode"] === "ipvs"
  const subject = isReplaced ? "Cilium in place of kube-proxy" : "kube-proxy in IPVS mode"

  const canFence = indexByKind(objects)("Node").length >= 3 && !hasFlag("controller", "--dead-node-endpoints=fence")
  if ((isReplaced || isIpvs) && canFence)
    yield createMigrationFinding(
      "different",
      subject,
      "A failed node's Pods get requests until Kubernetes removes them, after about 45 s. Fencing removes them within seconds. Give Troupe's chart this option:",
      "--set controller.deadNodes=fence",
    )

  const hasDsr = cilium["bpf-lb-algorithm"] === "maglev" && ["dsr", "hybrid"].includes(cilium["bpf-lb-mode"] ?? "")
  if (isReplaced && !hasDsr)
    yield createMigrationFinding(
      "different",
      subject,
      `Open connections are reset when an address moves, as in a drain. ${describeDsr(cilium)}`,
    )

  if (cilium["enable-host-firewall"] === "true" && !hasFlag("speaker", "--heartbeats-bypass-tc"))
    yield createMigrationFinding(
      "different",
      "Cilium's host firewall",
      "It drops the speakers' heartbeats, so a layer 2 failover takes 5 to 8 s. To send them around it, give Troupe's chart this option:",
      "--set speaker.layer2.bypassTc=true",
    )
}
