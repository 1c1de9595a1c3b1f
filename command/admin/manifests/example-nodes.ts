import type { ConfigResources, LabelSelector, ParsedNode } from "../../../config/objects.ts"

type Labels = Readonly<Record<string, string>>

/** The combinations of a selector's values grow exponentially. */
const maxNodesPerSelector = 256

/**
 * Invents Nodes for manifests that have none, because conflicts are found per node. One has no labels. Each other one has only
 * the labels that one selector asks for, so two resources meet only if the files give a reason to expect it.
 */
export function withExampleNodes(resources: ConfigResources): ConfigResources {
  if (resources.nodes.length > 0) return resources
  const examples = resources.peers.flatMap(({ spec }) => spec.nodeSelectors ?? []).flatMap(listExampleLabels)
  const nodes = [{}, ...examples].map(
    (labels, i): ParsedNode => ({
      name: i === 0 ? "any" : `example-${i}`,
      labels,
      networkUnavailable: false,
      internalIPs: [],
    }),
  )
  return { ...resources, nodes }
}

function listExampleLabels({ matchLabels = {}, matchExpressions = [] }: LabelSelector): readonly Labels[] {
  let examples: readonly Labels[] = [matchLabels]
  for (const { key, operator, values = [] } of matchExpressions) {
    if (operator === "Exists") examples = examples.map((labels) => ({ [key]: "", ...labels }))
    if (operator === "In")
      examples = examples
        .flatMap((labels) => values.map((value) => ({ ...labels, [key]: value })))
        .slice(0, maxNodesPerSelector)
  }
  return examples
}
