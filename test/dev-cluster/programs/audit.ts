import { readFileSync, writeFileSync } from "node:fs"
import path from "node:path"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { getObjectAt, asString } from "../../../common/json.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import type { ApiCall } from "../roles.ts"

const policyFile = "audit-policy.json"
const logFile = "audit.log"
const accountPrefix = `system:serviceaccount:${systemNamespace}:`

/** Writes the audit policy into the API server's directory, and returns the flags that enable it. */
export function buildAuditArguments(directory: string): readonly string[] {
  const users = ["controller", "speaker"].map((account) => `${accountPrefix}${account}`)
  const policy = {
    apiVersion: "audit.k8s.io/v1",
    kind: "Policy",
    omitStages: ["RequestReceived"],
    rules: [{ level: "Metadata", users }, { level: "None" }],
  }
  writeFileSync(path.join(directory, policyFile), JSON.stringify(policy))
  return [`--audit-policy-file=${policyFile}`, `--audit-log-path=${logFile}`]
}

/** Returns the distinct API calls of controller and speaker from the audit log. */
export function readAuditedCalls(directory: string): readonly ApiCall[] {
  const calls = new Map<string, ApiCall>()
  // The API server may be writing what follows the last newline.
  for (const line of readFileSync(path.join(directory, logFile), "utf8").split("\n").slice(0, -1)) {
    const event = getObjectAt(JSON.parse(line))
    const target = getObjectAt(event, "objectRef")
    // Skip non-resource paths such as /version, which every account may read.
    if (asString(target["resource"]) === "") continue
    const subresource = asString(target["subresource"])
    const verb = asString(event["verb"])
    // A server-side apply that creates an object is logged as `patch`, but needs the `create` permission too.
    const isCreated = verb === "patch" && getObjectAt(event, "responseStatus")["code"] === 201
    for (const requiredVerb of isCreated ? [verb, "create"] : [verb]) {
      const call: ApiCall = omitUndefined({
        account: asString(getObjectAt(event, "user")["username"]).slice(accountPrefix.length),
        verb: requiredVerb,
        group: asString(target["apiGroup"]),
        resource: `${asString(target["resource"])}${subresource && `/${subresource}`}`,
        namespace: asString(target["namespace"]) || undefined,
        name: asString(target["name"]) || undefined,
      })
      calls.set(JSON.stringify(call), call)
    }
  }
  return [...calls.values()]
}
