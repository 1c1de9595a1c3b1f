import { choice, integer, list, object, text } from "../../config/resources/schema.ts"
import type { ResourceKind } from "./kind.ts"

/** The schema of a `metav1.Condition`. */
const condition = object(
  "The condition of one reconciler.",
  {
    lastTransitionTime: text({ format: "date-time", description: "When this was last reported." }),
    message: text({ maxLength: 32_768, description: "The error message. Empty if there is no error." }),
    observedGeneration: integer({
      format: "int64",
      minimum: 0,
      description: "The generation that was observed.",
    }),
    reason: text({
      minLength: 1,
      maxLength: 1024,
      pattern: "^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$",
      description: "The reason in one CamelCase word.",
    }),
    status: choice({ enum: ["True", "False", "Unknown"], description: "Whether the condition holds." }),
    type: text({
      maxLength: 316,
      pattern:
        "^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$",
      description: "Name of the condition.",
    }),
  },
  ["lastTransitionTime", "message", "reason", "status", "type"],
)

const status = object("Whether the component accepted the configuration.", {
  conditions: list(condition, {
    description: "One entry for each reconciler of the component.",
    "x-kubernetes-list-map-keys": ["type"],
    "x-kubernetes-list-type": "map",
  }),
  errorSummary: text("Messages of the failing conditions, one per line. Empty if the configuration is valid."),
  result: choice({ enum: ["Valid", "Invalid", "Unknown"], description: "The verdict." }),
})

export const configurationState: ResourceKind = {
  kind: "ConfigurationState",
  plural: "configurationstates",
  singular: "configurationstate",
  versions: [
    {
      name: "v1beta1",
      description:
        "Whether the controller, or the speaker of one node, accepted the present configuration. Labels: metallb.io/component-type (controller or speaker), metallb.io/node-name (speakers).",
      storage: true,
      properties: { status },
      columns: [
        { name: "Result", path: ".status.result", type: "string" },
        { name: "ErrorSummary", path: ".status.errorSummary", type: "string" },
        { name: "Age", path: ".metadata.creationTimestamp", type: "date" },
      ],
    },
  ],
}
