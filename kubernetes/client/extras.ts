import { configMapCollection } from "./collections.ts"
import { type InformerOptions, startInformer } from "./informer.ts"
import { getObjectAt, asString } from "./json.ts"

/**
 * Watches MetalLB's ConfigMap `bgpextras`, which holds raw FRR configuration, and passes its text to `read`. Without
 * `read`, logs that the ConfigMap has no effect.
 */
export function watchBgpExtras({
  cluster,
  namespace,
  log,
  time,
  read,
}: Pick<InformerOptions<string>, "cluster" | "log" | "time"> & {
  readonly namespace: string
  readonly read?: ((text: string) => void) | undefined
}) {
  const informer = startInformer<string>({
    cluster,
    collection: { ...configMapCollection(namespace), fieldSelector: "metadata.name=bgpextras" },
    keep: (object) => asString(getObjectAt(object, "data")["extras"]),
    log,
    time,
  })
  informer.listen({
    listed: () => read?.([...informer.values.values()].join("")),
    changed(key, text) {
      if (read !== undefined) {
        if (informer.listed) read(text ?? "")
        // MetalLB logs this too, because raw configuration can break every session.
        if (text) log.info(`ConfigMap ${key} is added to the configuration of FRR; this is not supported`)
        return
      }
      if (text !== undefined && text.trim() !== "")
        log.warn(`ConfigMap ${key} is ignored, because this speaker does not use FRR`, { op: "setConfig" })
    },
  })
  return informer
}
