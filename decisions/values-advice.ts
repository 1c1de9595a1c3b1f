// The words of the Event and of `troupe status`. Helm's notes print the same commands (`deploy/chart/templates/_values.tpl`).
import { apiGroup } from "../common/api-group.ts"
import { shell } from "../common/plain-text.ts"
import type { Refusal, ValuesResource } from "../config/values.ts"

type Named = Pick<ValuesResource, "kind" | "name">

/** What has happened to a resource, how to take the change back, and how to make it on purpose. No text has a final period. */
export interface ValuesAdvice {
  readonly message: string
  readonly undo: string
  readonly force: { readonly text: string; readonly run: string }
}

/** Returns the name by which kubectl takes a resource, such as `bgppeer.metallb.io/first`. Calico has a BGPPeer too. */
const toKubectlName = ({ kind, name }: Named): string =>
  `${kind.toLowerCase()}.${kind === "AddressSource" ? apiGroup : "metallb.io"}/${name}`

export const describeKept = (resource: Named, namespace: string): ValuesAdvice => ({
  message: `${resource.kind} ${resource.name} stays, although the Helm values no longer list it`,
  undo: "If that is a mistake, put it back into the values",
  force: {
    text: "Delete it only if no Service needs it any more",
    run: shell`kubectl -n ${namespace} delete ${toKubectlName(resource)}`,
  },
})

export const describeRefused = (resource: Named, { loss, patch }: Refusal, namespace: string): ValuesAdvice => ({
  message: `${resource.kind} ${resource.name} was not updated from the Helm values, because ${loss}`,
  undo: "If the change is a mistake, correct the values",
  force: {
    text: "If you accept the loss, make the change yourself",
    run: shell`kubectl -n ${namespace} patch ${toKubectlName(resource)} --type=json -p ${patch}`,
  },
})
