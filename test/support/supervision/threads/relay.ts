import { noLog } from "../../../../common/log.ts"
import type { Actor } from "../../../../supervision/actor.ts"
import { DesiredState, DesiredStateReplica, type StateUpdate } from "../../../../supervision/desired-state.ts"
import { createRealEnvironment } from "../../../../supervision/real-environment.ts"
import { serveThread } from "../../../../supervision/thread.ts"

export type Numbers = { readonly kind: string; readonly update: StateUpdate<number, number, number> }

/** Copies the map of one topic to another. */
const relay: Actor<{ from: string; to: string }, (message: Numbers) => void, Numbers> = {
  kind: "relay",
  start({ from, to }, context) {
    const input = new DesiredStateReplica<number, number, number>()
    const output = new DesiredState<number, number, number>(context, { name: to, isMap: true })
    context.subscribe({ name: from })
    return ({ update }) => {
      for (const key of input.apply(update).keys()) output.set(key, input.entries.get(key))
      output.commit(input.header ?? 0)
    }
  },
  receive(copy, message) {
    copy(message)
    return copy
  },
}

serveThread<{ from: string; to: string }, (message: Numbers) => void, Numbers>(relay, {
  environment: () => createRealEnvironment(),
  log: () => noLog,
})
