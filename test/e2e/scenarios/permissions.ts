import type { ExecutionContext } from "ava"
import { asStringArray } from "../../../common/json.ts"
import { isCallAllowed, type ApiCall, type GrantedRule, readGrantedRules } from "../../dev-cluster/roles.ts"
import { installNamespace } from "./objects.ts"

/** Roles for a migration from MetalLB. `test/unit/kubernetes/roles.test.ts` checks them. */
const forMetallb = /^(metallb-system:return-to-metallb|take-over-frr-k8s)$/

/** Permissions that no scenario uses, or only some runs do, with the case in which each is needed. */
const seldom: Readonly<Record<string, string>> = {
  "controller get /services": "when another client changed a Service between its last watch event and the status write",
  "speaker get metallb.io/servicel2statuses": "when the watch has not shown an object ten seconds after it was written",
  "speaker get metallb.io/servicebgpstatuses": "likewise",
  "speaker list /namespaces": "during a migration or an upgrade, when MetalLB's or older speakers share the account",
  "speaker watch /namespaces": "likewise",
  "speaker create troupe.dev/silentnodereports": "when another node falls silent",
  "speaker patch troupe.dev/silentnodereports": "likewise",
}

/** A scenario attempts this call with a stolen speaker token. */
const stolen = "speaker patch /services/status"

/** Compares the API calls of controllers and speakers in all scenarios with `deploy/rbac.yaml`. */
export function comparePermissions(t: ExecutionContext, calls: readonly ApiCall[]): void {
  const rules = readGrantedRules()
  const beyond = calls.filter((call) => !rules.some((rule) => isCallAllowed(rule, call))).map(textOf)
  t.deepEqual([...new Set(beyond)], [stolen], "requested but not granted")

  const idle = rules.filter(({ role }) => !forMetallb.test(role)).flatMap((rule) => unused(rule, calls))
  t.deepEqual(
    idle.filter((right) => !Object.hasOwn(seldom, right)),
    [],
    "granted but never requested",
  )
}

const textOf = ({ account, verb, group, resource }: ApiCall): string => `${account} ${verb} ${group}/${resource}`

/** Returns the unused permissions of a rule, including cluster-wide ones that are used only in the install namespace. */
function unused(granted: GrantedRule, calls: readonly ApiCall[]): readonly string[] {
  const { accounts, namespace, rule } = granted
  const used = new Set(
    calls
      .filter(
        (call) => isCallAllowed(granted, call) && (namespace !== undefined || call.namespace !== installNamespace),
      )
      .map(textOf),
  )
  const permissions = accounts.flatMap((account) =>
    asStringArray(rule["apiGroups"]).flatMap((group) =>
      asStringArray(rule["resources"]).flatMap((resource) =>
        asStringArray(rule["verbs"]).map((verb) => textOf({ account, verb, group, resource })),
      ),
    ),
  )
  return permissions.filter((right) => !used.has(right))
}
