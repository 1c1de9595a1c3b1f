import { stringMapSchema, arraySchema, objectSchema, type CelRule, stringSchema } from "./schema.ts"

/** Schemas of fields that several custom resources share. */

/** Schema of `metav1.LabelSelector`. It accepts any operator, so that `selector.ts` can give Kubernetes' error message. */
export const labelSelectorSchema = (description: string) =>
  objectSchema(
    { description, "x-kubernetes-map-type": "atomic" },
    {
      matchExpressions: arraySchema(
        objectSchema(
          "A label selector requirement. The operator compares an object's label with the listed values.",
          {
            key: stringSchema("The label's key."),
            operator: stringSchema("In, NotIn, Exists or DoesNotExist."),
            values: arraySchema(stringSchema(), {
              description: "The label values. In and NotIn need at least one. Exists and DoesNotExist allow none.",
              "x-kubernetes-list-type": "atomic",
            }),
          },
          ["key", "operator"],
        ),
        { description: "Label selector requirements. All of them must match.", "x-kubernetes-list-type": "atomic" },
      ),
      matchLabels: stringMapSchema("Labels that an object must have, with these values, to be selected."),
    },
  )

/** Returns the schema of a list of label selectors, of which at least one must match. */
export const selectorListSchema = (description: string) =>
  arraySchema(
    labelSelectorSchema("A label selector. All its requirements must match. An empty selector matches everything."),
    description,
  )

/** The fields by which an advertisement selects pools. */
export const poolSelectorSchemas = {
  ipAddressPoolSelectors: selectorListSchema(
    "Label selectors for the IPAddressPools to announce. If both ipAddressPoolSelectors and ipAddressPools are empty, all pools are announced.",
  ),
  ipAddressPools: arraySchema(
    stringSchema(),
    "The names of the IPAddressPools to announce. Unknown names are ignored.",
  ),
}

/** A CEL rule that the API server evaluates. */
export const celRule = (expression: string, message: string): CelRule => ({ message, rule: expression })
