import { mergeHistories } from "../../actors/history/merge.ts"
import { complain, print } from "../../common/output.ts"
import type { Output } from "../connect-options.ts"
import { askOne, type HeardHistory } from "../../admin/history.ts"
import { describeTold } from "./text.ts"
import { isStructured, printStreamItem } from "../output.ts"

const waitSeconds = 20
const againMs = 2_000
/** What happens on several nodes at the same time is printed in its order. */
const gatherMs = 200

interface Following {
  /** Names, as in `askAll`. */
  readonly about: readonly string[]
  /** Something happened there. */
  readonly news: (heard: HeardHistory) => void
  /** Why it does not answer. False: it is not asked again. */
  readonly silent: (why: string) => boolean
  /** Absent: it is asked for as long as the program runs. */
  readonly stopped?: AbortSignal
}

/** Asks one daemon what happens from now on. */
export async function followOne({ daemon, history }: HeardHistory, on: Following): Promise<void> {
  let after = history.next
  const isOver = () => on.stopped?.aborted === true
  while (!isOver()) {
    const answer = await askOne(daemon, { about: on.about, after, waitSeconds })
    if (isOver()) return
    if (typeof answer === "string") {
      if (!on.silent(answer)) return
      await new Promise((resolve) => setTimeout(resolve, againMs))
      continue
    }
    after = answer.history.next
    if (answer.history.entries.length > 0) on.news(answer)
  }
}

/** Prints what happens from now on. Ends only with the program, or if nobody has answered before. */
export async function follow(heard: readonly HeardHistory[], about: readonly string[], output: Output): Promise<void> {
  let gathered: HeardHistory[] = []
  const show = () => {
    const told = mergeHistories(gathered)
    gathered = []
    if (isStructured(output)) for (const entry of told) printStreamItem(output, entry)
    else print(describeTold(told))
  }
  const silent = new Set<string>()
  await Promise.all(
    heard.map((one) =>
      followOne(one, {
        about,
        news(more) {
          silent.delete(one.daemon.name)
          if (gathered.length === 0) setTimeout(show, gatherMs)
          gathered.push(more)
        },
        silent(why) {
          if (!silent.has(one.daemon.name)) complain(`troupe: ${why}; asking again`)
          silent.add(one.daemon.name)
          return true
        },
      }),
    ),
  )
}
