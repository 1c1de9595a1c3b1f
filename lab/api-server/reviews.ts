import { isJsonObject, type JsonObject } from "../../kubernetes/schema/json.ts"
import { getValueAt } from "./object.ts"

/** Responds to authentication and authorization reviews. Every action is allowed. Returns undefined for other resources. */
export function handleAuthReview(resource: string, body: JsonObject): JsonObject | undefined {
  const metadata = isJsonObject(body["metadata"]) ? body["metadata"] : {}
  const respond = (status: JsonObject) => ({
    ...body,
    metadata: { creationTimestamp: null, ...metadata },
    status,
  })
  switch (resource) {
    case "selfsubjectaccessreviews":
    case "subjectaccessreviews":
    case "localsubjectaccessreviews":
      return respond({ allowed: true })
    case "selfsubjectrulesreviews":
      return respond({
        incomplete: false,
        resourceRules: [{ verbs: ["*"], apiGroups: ["*"], resources: ["*"] }],
        nonResourceRules: [{ verbs: ["*"], nonResourceURLs: ["*"] }],
      })
    case "selfsubjectreviews":
      return respond({ userInfo: user })
    case "tokenreviews": {
      const token = getValueAt(body, "spec", "token")
      return respond(
        typeof token === "string" && token !== "" ? { authenticated: true, user } : { authenticated: false },
      )
    }
    default:
      return undefined
  }
}

const user = { username: "embedded", groups: ["system:masters", "system:authenticated"] }
