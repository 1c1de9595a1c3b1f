import test from "ava"
import { allows, type ApiCall, grantedRules } from "../../../dev-cluster/roles.ts"

/**
 * What MetalLB's own programs ask of the API server. "all": they watch all namespaces, or the object has none; they end
 * where that is refused. "home": in the namespace they run in.
 */
const calls: readonly ApiCall[] = [
  ...rights("both", "all", "", ["services", "namespaces", "nodes"], ["list", "watch"]),
  ...rights("both", "all", "", ["events"], ["create", "patch"]),
  ...rights("both", "all", "metallb.io", ["configurationstates"], ["list", "watch"]),
  ...rights("both", "home", "metallb.io", ["configurationstates"], ["create", "patch"]),
  ...rights("both", "home", "metallb.io", ["configurationstates/status"], ["patch"]),
  ...rights("both", "home", "metallb.io", ["ipaddresspools", "communities"], ["list", "watch"]),
  ...rights("both", "home", "", ["pods"], ["get"]),
  ...rights("both", "all", "authentication.k8s.io", ["tokenreviews"], ["create"]),
  ...rights("both", "all", "authorization.k8s.io", ["subjectaccessreviews"], ["create"]),

  ...rights("speaker", "all", "discovery.k8s.io", ["endpointslices"], ["list", "watch"]),
  ...rights("speaker", "all", "metallb.io", ["servicel2statuses"], ["list", "watch"]),
  ...rights("speaker", "home", "metallb.io", ["servicel2statuses"], ["create", "patch", "delete"]),
  ...rights("speaker", "home", "metallb.io", ["servicebgpstatuses"], ["list", "watch", "create", "patch", "delete"]),
  ...rights("speaker", "home", "metallb.io", ["servicel2statuses/status", "servicebgpstatuses/status"], ["patch"]),
  ...rights("speaker", "home", "metallb.io", ["bgppeers", "bfdprofiles"], ["list", "watch"]),
  ...rights("speaker", "home", "metallb.io", ["bgpadvertisements", "l2advertisements"], ["list", "watch"]),
  ...rights("speaker", "home", "", ["secrets", "configmaps"], ["list", "watch"]),
  ...rights("speaker", "home", "", ["pods"], ["list"]),
  ...rights("speaker", "all", "frrk8s.metallb.io", ["frrconfigurations"], ["get", "list", "watch", "create", "update"]),

  ...rights("controller", "all", "", ["services/status"], ["update"]),
  ...rights("controller", "home", "metallb.io", ["ipaddresspools/status"], ["update"]),
  ...rights("controller", "home", "", ["secrets"], ["get", "list", "watch", "create", "update"]),
  ...rights("controller", "home", "apps", ["deployments"], ["get"], "controller"),
  ...rights("controller", "home", "metallb.io", ["bgppeers", "bfdprofiles"], ["list"]),
  ...rights("controller", "home", "metallb.io", ["bgpadvertisements", "l2advertisements"], ["list"]),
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
  where: "all" | "home",
  group: string,
  resources: readonly string[],
  verbs: readonly string[],
  name?: string,
): readonly ApiCall[] {
  const about = { group, ...(where === "home" && { namespace: "metallb-system" }), ...(name !== undefined && { name }) }
  return (role === "both" ? ["controller", "speaker"] : [role]).flatMap((account) =>
    resources.flatMap((resource) => verbs.map((verb) => ({ account, verb, resource, ...about }))),
  )
}

test("deploy/rbac.yaml grants all permissions that MetalLB's own programs need", (t) => {
  const rules = grantedRules()
  const refused = calls.filter((call) => !rules.some((granted) => allows(granted, call)))
  t.deepEqual(refused, [])
})
