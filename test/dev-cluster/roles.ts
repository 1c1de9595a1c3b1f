import { readFileSync } from "node:fs"
import { parseAllDocuments } from "yaml"
import { asString, asStringArray, asObjectArray } from "../../common/json.ts"
import type { ObjectOf, PolicyRule } from "../../kubernetes/objects.ts"
import { getName, getNamespace } from "../../kubernetes/client/connection/metadata.ts"

/** A rule of `deploy/rbac.yaml` with its subjects and scope. */
export interface GrantedRule {
  /** Name of the Role or ClusterRole. */
  readonly role: string
  readonly accounts: readonly string[]
  /** The namespace in which the rule applies. Undefined for a ClusterRoleBinding. */
  readonly namespace: string | undefined
  readonly rule: PolicyRule
}

/** The RBAC attributes of an API request. */
export interface ApiCall {
  readonly account: string
  readonly verb: string
  readonly group: string
  /** The resource with its subresource, such as `services/status`. */
  readonly resource: string
  /** The namespace of the request. Absent for a cluster-wide request. */
  readonly namespace?: string
  readonly name?: string
}

/** Roles and RoleBindings have the same fields as these. */
type RbacObject = ObjectOf<"ClusterRole"> & ObjectOf<"ClusterRoleBinding">

/**
 * Returns all rules that a file of `deploy/` grants.
 * @throws {Error} if a binding names an unknown role.
 */
export function readGrantedRules(file = "rbac.yaml"): readonly GrantedRule[] {
  const documents = parseAllDocuments(readFileSync(new URL(`../../deploy/${file}`, import.meta.url), "utf8"))
  const objects = documents.map((document): RbacObject => document.toJS() ?? {})
  const toKey = (kind: unknown, name: unknown, namespace: string) => `${asString(kind)} ${asString(name)} ${namespace}`
  const roles = new Map(objects.map((object) => [toKey(object.kind, getName(object), getNamespace(object)), object]))
  return objects
    .filter(({ kind }) => kind === "ClusterRoleBinding" || kind === "RoleBinding")
    .flatMap((binding) => {
      const { kind, name } = binding.roleRef ?? {}
      const role = roles.get(toKey(kind, name, kind === "Role" ? getNamespace(binding) : ""))
      if (role === undefined)
        throw new Error(`${getName(binding)} refers to a role that deploy/${file} does not define`)
      return asObjectArray(role.rules).map((rule) => ({
        role: getName(role),
        accounts: asObjectArray(binding.subjects).map(({ name }) => name ?? ""),
        namespace: getNamespace(binding) || undefined,
        rule,
      }))
    })
}

/** Returns true if an RBAC rule authorizes a Kubernetes API call. */
export function isCallAllowed({ accounts, namespace, rule }: GrantedRule, call: ApiCall): boolean {
  const names = asStringArray(rule.resourceNames)
  const has = (field: keyof PolicyRule, wanted: string) =>
    asStringArray(rule[field]).some((value) => value === "*" || value === wanted)
  return (
    accounts.includes(call.account) &&
    (namespace === undefined || namespace === call.namespace) &&
    has("apiGroups", call.group) &&
    has("resources", call.resource) &&
    has("verbs", call.verb) &&
    (names.length === 0 || (call.name !== undefined && names.includes(call.name)))
  )
}
