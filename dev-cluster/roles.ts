import { readFileSync } from "node:fs"
import { parseAllDocuments } from "yaml"
import { type JsonObject, asArray, getObjectAt, asString, asStringArray } from "../common/json.ts"

/** A rule of `deploy/rbac.yaml` with its subjects and scope. */
export interface GrantedRule {
  /** Name of the Role or ClusterRole. */
  readonly role: string
  readonly accounts: readonly string[]
  /** The namespace in which the rule applies. Undefined for a ClusterRoleBinding. */
  readonly namespace: string | undefined
  readonly rule: JsonObject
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

const file = new URL("../deploy/rbac.yaml", import.meta.url)

/**
 * Returns all rules that `deploy/rbac.yaml` grants.
 * @throws {Error} if a binding names an unknown role.
 */
export function readGrantedRules(): readonly GrantedRule[] {
  const objects = parseAllDocuments(readFileSync(file, "utf8")).map((document) => getObjectAt(document.toJS()))
  const toKey = (kind: unknown, name: unknown, namespace: string) => `${asString(kind)} ${asString(name)} ${namespace}`
  const roles = new Map(objects.map((object) => [toKey(object["kind"], getName(object), getNamespace(object)), object]))
  return objects
    .filter(({ kind }) => kind === "ClusterRoleBinding" || kind === "RoleBinding")
    .flatMap((binding) => {
      const { kind, name } = getObjectAt(binding, "roleRef")
      const role = roles.get(toKey(kind, name, kind === "Role" ? getNamespace(binding) : ""))
      if (role === undefined)
        throw new Error(`${getName(binding)} refers to a role that deploy/rbac.yaml does not define`)
      return asArray(role["rules"]).map((rule) => ({
        role: getName(role),
        accounts: asArray(binding["subjects"]).map((subject) => asString(getObjectAt(subject)["name"])),
        namespace: getNamespace(binding) || undefined,
        rule: getObjectAt(rule),
      }))
    })
}

const getName = (object: JsonObject): string => asString(getObjectAt(object, "metadata")["name"])
const getNamespace = (object: JsonObject): string => asString(getObjectAt(object, "metadata")["namespace"])

/** Returns true if an RBAC rule authorizes a Kubernetes API call. */
export function isCallAllowed({ accounts, namespace, rule }: GrantedRule, call: ApiCall): boolean {
  const names = asStringArray(rule["resourceNames"])
  const has = (field: string, wanted: string) =>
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
