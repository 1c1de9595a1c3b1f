import type { ConfigResources, ParsedNode } from "../../../config/objects.ts"
import { listAnnotationKeys, withAnnotations } from "../../../config/peer-sources.ts"
import { asStringMap } from "../../../common/json.ts"
import { getName } from "../connection/metadata.ts"
import type { Informer, InformerListener } from "./informer.ts"
import type { ApiObject } from "../../objects.ts"

/**
 * The annotations of a speaker's own Node. They stay outside the Node cache, so that a change costs nothing unless a BGPPeer
 * reads that annotation. All are kept, because a BGPPeer may name one after the Node was listed.
 */
export function trackOwnAnnotations(nodeName: string | undefined) {
  const listeners: InformerListener<ParsedNode>[] = []
  let all: Readonly<Record<string, string>> = {}
  let keys: readonly string[] = []

  return {
    observe(node: ApiObject): void {
      if (getName(node) !== nodeName) return
      const before = all
      all = asStringMap(node.metadata?.annotations)
      if (keys.some((key) => before[key] !== all[key]))
        for (const listener of listeners) listener.changed?.(nodeName, undefined)
    },

    /** Returns an informer whose listeners also learn when a named annotation changes. */
    extend: (nodes: Informer<ParsedNode>): Informer<unknown> =>
      Object.create(nodes, {
        listen: {
          value(listener: InformerListener<ParsedNode>) {
            listeners.push(listener)
            nodes.listen(listener)
          },
        },
      }),

    addTo(resources: ConfigResources): ConfigResources {
      keys = listAnnotationKeys(resources.peers)
      if (keys.length === 0) return resources
      const nodes = resources.nodes.map((node) => (node.name === nodeName ? withAnnotations(node, all, keys) : node))
      return { ...resources, nodes }
    },
  }
}
