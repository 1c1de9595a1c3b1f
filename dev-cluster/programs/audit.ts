import { readFileSync, writeFileSync } from "node:fs"
import path from "node:path"
import { objectAt, textOf } from "../../kubernetes/client/json.ts"
import { systemNamespace } from "../../lab/objects.ts"
import type { Call } from "../roles.ts"

const policyFile = "audit-policy.json"
const logFile = "audit.log"
const accountPrefix = `system:serviceaccount:${systemNamespace}:`

/** Writes the policy into the API server's directory, and gives the arguments that the server needs. */
export function auditArguments(directory: string): readonly string[] {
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

/** What controllers and speakers have asked the API server for, each kind of call once. */
export function auditedCalls(directory: string): readonly Call[] {
  const calls = new Map<string, Call>()
  for (const line of readFileSync(path.join(directory, logFile), "utf8").split("\n").filter(Boolean)) {
    const event = objectAt(JSON.parse(line))
    const about = objectAt(event, "objectRef")
    // Paths such as /version are no resource, and open to every account.
    if (textOf(about["resource"]) === "") continue
    const subresource = textOf(about["subresource"])
    const verb = textOf(event["verb"])
    // Server-side apply of an object that is not there: the API server asks for both rights.
    const isCreated = verb === "patch" && objectAt(event, "responseStatus")["code"] === 201
    for (const each of isCreated ? [verb, "create"] : [verb]) {
      const call: Call = {
        account: textOf(objectAt(event, "user")["username"]).slice(accountPrefix.length),
        verb: each,
        group: textOf(about["apiGroup"]),
        resource: `${textOf(about["resource"])}${subresource && `/${subresource}`}`,
        ...(textOf(about["namespace"]) !== "" && { namespace: textOf(about["namespace"]) }),
        ...(textOf(about["name"]) !== "" && { name: textOf(about["name"]) }),
      }
      calls.set(JSON.stringify(call), call)
    }
  }
  return [...calls.values()]
}
