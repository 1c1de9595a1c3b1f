import { enumSchema, integerSchema, arraySchema, objectSchema, stringSchema } from "../../config/resources/schema.ts"
import type { CrdSpec } from "./kind.ts"

/** The schema of a `metav1.Condition`. */
const condition = objectSchema(
  "A condition that shows whether the controller or speaker accepted the configuration resources, such as IPAddressPools and BGPPeers.",
  {
    lastTransitionTime: stringSchema({
      format: "date-time",
      description: "The time at which this condition was last reported.",
    }),
    message: stringSchema({ maxLength: 32_768, description: "The error message. Empty if there is no error." }),
    observedGeneration: integerSchema({
      format: "int64",
      minimum: 0,
      description: "The metadata.generation on which this condition is based.",
    }),
    reason: stringSchema({
      minLength: 1,
      maxLength: 1024,
      pattern: "^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$",
      description: "The reason in one CamelCase word.",
    }),
    status: enumSchema({
      enum: ["True", "False", "Unknown"],
      description: "True if the configuration was accepted. False if the configuration has an error.",
    }),
    type: stringSchema({
      maxLength: 316,
      pattern:
        "^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$",
      description: "Name of the condition.",
    }),
  },
  ["lastTransitionTime", "message", "reason", "status", "type"],
)

const status = objectSchema("Whether the controller or speaker accepted the configuration.", {
  conditions: arraySchema(condition, {
    description:
      "Conditions that show whether the configuration is valid. The controller sets the condition type poolReconcilerValid, and a speaker sets the type configReconcilerValid.",
    "x-kubernetes-list-map-keys": ["type"],
    "x-kubernetes-list-type": "map",
  }),
  errorSummary: stringSchema("Messages of the failing conditions, one per line. Empty if the configuration is valid."),
  result: enumSchema({
    enum: ["Valid", "Invalid", "Unknown"],
    description: "Whether the controller or the speaker found the configuration valid.",
  }),
})

export const configurationStateCrd: CrdSpec = {
  kind: "ConfigurationState",
  plural: "configurationstates",
  versions: [
    {
      name: "v1beta1",
      description:
        "Whether the controller, or the speaker of one node, accepted the current configuration. The label metallb.io/component-type is controller or speaker. The label metallb.io/node-name names a speaker's node.",
      isStorage: true,
      properties: { status },
      columns: [
        { name: "Result", path: ".status.result", type: "string" },
        { name: "ErrorSummary", path: ".status.errorSummary", type: "string" },
        { name: "Age", path: ".metadata.creationTimestamp", type: "date" },
      ],
    },
  ],
}
