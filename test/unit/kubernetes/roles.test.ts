import test from "ava"
import { isApiCallAllowed, type KubernetesApiCall, readGrantedRbacRules } from "../../../dev-cluster/roles.ts"

/**
 * The API calls of MetalLB's own programs. "all" means all namespaces or a cluster-scoped object, and the programs exit if
 * that is denied. "own" means their own namespace.
 */
const calls: readonly KubernetesApiCall[] = [
  ...rights("both", "all", "", ["services", "namespaces", "nodes"], ["list", "watch"]),
  ...rights("both", "all", "", ["events"], ["create", "patch"]),
  ...rights("both", "all", "metallb.io", ["configurationstates"], ["list", "watch"]),
  ...rights("both", "own", "metallb.io", ["configurationstates"], ["create", "patch"]),
  ...rights("both", "own", "metallb.io", ["configurationstates/status"], ["patch"]),
  ...rights("both", "own", "metallb.io", ["ipaddresspools", "communities"], ["list", "watch"]),
  ...rights("both", "own", "", ["pods"], ["get"]),
  ...rights("both", "all", "authentication.k8s.io", ["tokenreviews"], ["create"]),
  ...rights("both", "all", "authorization.k8s.io", ["subjectaccessreviews"], ["create"]),

  ...rights("speaker", "all", "discovery.k8s.io", ["endpointslices"], ["list", "watch"]),
  ...rights("speaker", "all", "metallb.io", ["servicel2statuses"], ["list", "watch"]),
  ...rights("speaker", "own", "metallb.io", ["servicel2statuses"], ["create", "patch", "delete"]),
  ...rights("speaker", "own", "metallb.io", ["servicebgpstatuses"], ["list", "watch", "create", "patch", "delete"]),
  ...rights("speaker", "own", "metallb.io", ["servicel2statuses/status", "servicebgpstatuses/status"], ["patch"]),
  ...rights("speaker", "own", "metallb.io", ["bgppeers", "bfdprofiles"], ["list", "watch"]),
  ...rights("speaker", "own", "metallb.io", ["bgpadvertisements", "l2advertisements"], ["list", "watch"]),
  ...rights("speaker", "own", "", ["secrets", "configmaps"], ["list", "watch"]),
  ...rights("speaker", "own", "", ["pods"], ["list"]),
  ...rights("speaker", "all", "frrk8s.metallb.io", ["frrconfigurations"], ["get", "list", "watch", "create", "update"]),

  ...rights("controller", "all", "", ["services/status"], ["update"]),
  ...rights("controller", "own", "metallb.io", ["ipaddresspools/status"], ["update"]),
  ...rights("controller", "own", "", ["secrets"], ["get", "list", "watch", "create", "update"]),
  ...rights("controller", "own", "apps", ["deployments"], ["get"], "controller"),
  ...rights("controller", "own", "metallb.io", ["bgppeers", "bfdprofiles"], ["list"]),
  ...rights("controller", "own", "metallb.io", ["bgpadvertisements", "l2advertisements"], ["list"]),
  ...rights(
    "controller",
    "all",
    "admissionregistration.k8s.io",
    ["validatingwebhookconfigurations"],
    ["list", "watch"],
  ),
  ...rights("controller", "all", "apiextensions.k8s.io", ["customresourcedefinitions"], ["list", "watch"]),
]

function rights(
  role: "both" | "controller" | "speaker",
  where: "all" | "own",
  group: string,
  resources: readonly string[],
  verbs: readonly string[],
  name?: string,
): readonly KubernetesApiCall[] {
  const about = { group, ...(where === "own" && { namespace: "metallb-system" }), ...(name !== undefined && { name }) }
  return (role === "both" ? ["controller", "speaker"] : [role]).flatMap((account) =>
    resources.flatMap((resource) => verbs.map((verb) => ({ account, verb, resource, ...about }))),
  )
}

test("deploy/rbac.yaml grants all permissions that MetalLB's own programs need", (t) => {
  const rules = readGrantedRbacRules()
  const refused = calls.filter((call) => !rules.some((granted) => isApiCallAllowed(granted, call)))
  t.deepEqual(refused, [])
})
