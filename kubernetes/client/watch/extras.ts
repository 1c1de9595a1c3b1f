import type { Log } from "../../../common/log.ts"
import { configMapCollection, selectByName } from "../connection/collections.ts"
import type { StartInformer } from "./informer.ts"

/**
 * Watches MetalLB's ConfigMap `bgpextras`, which holds raw FRR configuration, and passes its text to `onText`. Without
 * `onText`, logs that the ConfigMap has no effect.
 */
export function watchBgpExtras(
  context: { namespace: string; startInformer: StartInformer; log: Log },
  onText: ((text: string) => void) | undefined,
): void {
  const { namespace, log } = context
  const collection = selectByName(configMapCollection(namespace), "bgpextras")
  const informer = context.startInformer(collection, ({ data }) => data?.["extras"] ?? "")
  informer.listen({
    listed: () => onText?.([...informer.values.values()].join("")),
    changed(key, text) {
      if (onText !== undefined) {
        if (informer.isListed) onText(text ?? "")
        // Caution the user, as MetalLB does, because raw FRR configuration can break every BGP session.
        if (text)
          log.info(`ConfigMap ${key} is appended to the FRR configuration; use raw FRR configuration at your own risk`)
        return
      }
      if (text !== undefined && text.trim() !== "")
        log.warn(`ConfigMap ${key} is ignored, because this speaker does not use FRR`, { op: "setConfig" })
    },
  })
}
