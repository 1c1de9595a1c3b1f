import test from "ava"
import { isCallAllowed, type ApiCall, readGrantedRules } from "../../dev-cluster/roles.ts"

/**
 * The API calls of MetalLB's own programs. "all" means all namespaces or a cluster-scoped object, and the programs exit if
 * that is denied. "own" means their own namespace.
 */
const calls: readonly ApiCall[] = [
  ...permissions("both", "all", "", ["services", "namespaces", "nodes"], ["list", "watch"]),
  ...permissions("both", "all", "", ["events"], ["create", "patch"]),
  ...permissions("both", "all", "metallb.io", ["configurationstates"], ["list", "watch"]),
  ...permissions("both", "own", "metallb.io", ["configurationstates"], ["create", "patch"]),
  ...permissions("both", "own", "metallb.io", ["configurationstates/status"], ["patch"]),
  ...permissions("both", "own", "metallb.io", ["ipaddresspools", "communities"], ["list", "watch"]),
  ...permissions("both", "own", "", ["pods"], ["get"]),
  ...permissions("both", "all", "authentication.k8s.io", ["tokenreviews"], ["create"]),
  ...permissions("both", "all", "authorization.k8s.io", ["subjectaccessreviews"], ["create"]),

  ...permissions("speaker", "all", "discovery.k8s.io", ["endpointslices"], ["list", "watch"]),
  ...permissions("speaker", "all", "metallb.io", ["servicel2statuses"], ["list", "watch"]),
  ...permissions("speaker", "own", "metallb.io", ["servicel2statuses"], ["create", "patch", "delete"]),
  ...permissions(
    "speaker",
    "own",
    "metallb.io",
    ["servicebgpstatuses"],
    ["list", "watch", "create", "patch", "delete"],
  ),
  ...permissions("speaker", "own", "metallb.io", ["servicel2statuses/status", "servicebgpstatuses/status"], ["patch"]),
  ...permissions("speaker", "own", "metallb.io", ["bgppeers", "bfdprofiles"], ["list", "watch"]),
  ...permissions("speaker", "own", "metallb.io", ["bgpadvertisements", "l2advertisements"], ["list", "watch"]),
  ...permissions("speaker", "own", "", ["secrets", "configmaps"], ["list", "watch"]),
  ...permissions("speaker", "own", "", ["pods"], ["list"]),
  ...permissions(
    "speaker",
    "all",
    "frrk8s.metallb.io",
    ["frrconfigurations"],
    ["get", "list", "watch", "create", "update"],
  ),

  ...permissions("controller", "all", "", ["services/status"], ["update"]),
  ...permissions("controller", "own", "metallb.io", ["ipaddresspools/status"], ["update"]),
  ...permissions("controller", "own", "", ["secrets"], ["get", "list", "watch", "create", "update"]),
  ...permissions("controller", "own", "apps", ["deployments"], ["get"], "controller"),
  ...permissions("controller", "own", "metallb.io", ["bgppeers", "bfdprofiles"], ["list"]),
  ...permissions("controller", "own", "metallb.io", ["bgpadvertisements", "l2advertisements"], ["list"]),
  ...permissions(
    "controller",
    "all",
    "admissionregistration.k8s.io",
    ["validatingwebhookconfigurations"],
    ["list", "watch"],
  ),
  ...permissions("controller", "all", "apiextensions.k8s.io", ["customresourcedefinitions"], ["list", "watch"]),
]

function permissions(
  role: "both" | "controller" | "speaker",
  where: "all" | "own",
  group: string,
  resources: readonly string[],
  verbs: readonly string[],
  name?: string,
): readonly ApiCall[] {
  const about = { group, ...(where === "own" && { namespace: "metallb-system" }), ...(name !== undefined && { name }) }
  return (role === "both" ? ["controller", "speaker"] : [role]).flatMap((account) =>
    resources.flatMap((resource) => verbs.map((verb) => ({ account, verb, resource, ...about }))),
  )
}

test("the roles of a migration grant all permissions that MetalLB's own programs need", (t) => {
  const rules = [...readGrantedRules(), ...readGrantedRules("from-frr-k8s.yaml")]
  const refused = calls.filter((call) => !rules.some((granted) => isCallAllowed(granted, call)))
  t.deepEqual(refused, [])
})

test("a fresh installation can take over the FRRConfigurations of its own namespace, and touch no others", (t) => {
  const granted = readGrantedRules().filter(({ rule }) => rule.apiGroups?.includes("frrk8s.metallb.io"))
  t.deepEqual(
    granted.map(({ accounts, namespace, rule }) => [accounts, namespace, rule.verbs]),
    [[["speaker"], "metallb-system", ["get", "update", "delete"]]],
  )
})
