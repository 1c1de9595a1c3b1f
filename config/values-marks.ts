import { apiGroup } from "../common/api-group.ts"

/** Marks a resource that the controller made from the Helm values. Its value is `SECRET/NAME`. */
export const generatedAnnotation = `chart.${apiGroup}/generated-as`

/** The hash of the item of the values from which a resource was last written. */
export const itemAnnotation = `chart.${apiGroup}/item-hash`

/**
 * Returns the name of the Secret whose values a resource was made from, or undefined for a user's own. The annotation must
 * include the resource's name. Otherwise a user's copy would count as generated, and be deleted.
 */
export function getValuesSecret(name: string, annotations: Readonly<Record<string, string>>): string | undefined {
  const [secret, marked] = annotations[generatedAnnotation]?.split("/") ?? []
  return marked === name ? secret : undefined
}
