import { labels, list, object, type CelRule, text } from "./schema.ts"

/** Fields that several kinds share. */

/** Schema of `metav1.LabelSelector`. It accepts any operator, so that `selector.ts` can give Kubernetes' error message. */
export const selector = (description: string) =>
  object(
    { description, "x-kubernetes-map-type": "atomic" },
    {
      matchExpressions: list(
        object(
          "One condition on a label.",
          {
            key: text("The label's key."),
            operator: text("In, NotIn, Exists or DoesNotExist."),
            values: list(text(), {
              description: "For In and NotIn, at least one value. For Exists and DoesNotExist, none.",
              "x-kubernetes-list-type": "atomic",
            }),
          },
          ["key", "operator"],
        ),
        { description: "Conditions that must all hold.", "x-kubernetes-list-type": "atomic" },
      ),
      matchLabels: labels("Labels that must all be present with these values."),
    },
  )

/** Returns the schema of a list of label selectors, of which at least one must match. */
export const selectors = (description: string) =>
  list(selector("Matches when all its terms match; an empty selector matches everything."), description)

/** The fields by which an advertisement selects pools. */
export const poolChoice = {
  ipAddressPoolSelectors: selectors(
    "Pools whose labels match any of these. If no pool is selected by name or label, all pools are.",
  ),
  ipAddressPools: list(text(), "Pools by name. Unknown names are ignored."),
}

/** A CEL rule that the API server evaluates. */
export const rule = (expression: string, message: string): CelRule => ({ message, rule: expression })
