import { quoteText } from "../common/plain-text.ts"
import type { ParsedService } from "../config/objects.ts"
import { validateName } from "../config/name-syntax.ts"
import { hostnameAnnotation } from "../decisions/address-source/demand.ts"
import { legacyAnnotationPrefix } from "../decisions/allocation/request.ts"

const names = ["loadBalancerIPs", "address-pool", "allow-shared-ip", "ip-allocated-from-pool"]
const supported = new Set(
  ["metallb.io", legacyAnnotationPrefix].flatMap((prefix) => names.map((name) => `${prefix}/${name}`)),
)

/** Returns true if the Service has one of MetalLB's annotations. */
export const hasAddressRequest = ({ annotations }: ParsedService): boolean =>
  Object.keys(annotations).some((key) => supported.has(key))

/** Returns warnings for a Service's misspelled MetalLB annotations, and for annotations that were mistakenly set as labels. */
export function findAnnotationWarnings(
  { annotations, labels }: ParsedService,
  prefix = "metallb.io",
): readonly string[] {
  const misspelt = Object.keys(annotations).filter(
    (key) =>
      !supported.has(key) && (names.includes(key) || measureSimilarity(key.split(/[./]/)[0] ?? "", "metallb") > 0.6),
  )
  const misplaced = Object.keys(labels).filter((key) => supported.has(key) && annotations[key] === undefined)
  const hostname = annotations[hostnameAnnotation]

  return [
    ...(hostname !== undefined && validateName("label", hostname) !== undefined
      ? [`the annotation ${hostnameAnnotation} has no effect. It must be one DNS label, in lower case`]
      : []),
    ...misspelt
      .slice(0, 5)
      .map((key) => `the annotation ${quoteText(key)} is unknown and has no effect${suggestAnnotation(key, prefix)}`),
    ...misplaced.map((key) => `the label ${quoteText(key)} has no effect. It must be an annotation`),
  ]
}

function suggestAnnotation(key: string, prefix: string): string {
  const name = key.slice(key.indexOf("/") + 1)
  const [nearest = ""] = names.toSorted((a, b) => measureSimilarity(b, name) - measureSimilarity(a, name))
  return measureSimilarity(nearest, name) < 0.3 ? "" : `. Did you mean "${prefix}/${nearest}"?`
}

/** Returns the Jaccard index of the letter pairs of two words, from 0 to 1. */
function measureSimilarity(a: string, b: string): number {
  const listPairs = (word: string) => new Set(Array.from(word.slice(1), (_, i) => word.slice(i, i + 2).toLowerCase()))
  return listPairs(a).intersection(listPairs(b)).size / listPairs(a).union(listPairs(b)).size
}
