import type { Answers, Looked, Observations } from "../../diagnosis/observations.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import { describe } from "../../supervision/describe.ts"
import { compilePattern, type NamePattern } from "../layer2/selection.ts"
import { hindered, linksOf, type Looking, refused } from "./looking.ts"
import type { Look, ObserverQuestion } from "./messages.ts"
import { lookForAnswerers } from "./questions/answerers.ts"
import { lookAtEndpoints } from "./questions/endpoints.ts"
import { lookAtInterfaces } from "./questions/interfaces.ts"
import { lookAtRouters } from "./questions/routers.ts"
import { lookAtSessions } from "./questions/sessions.ts"
import { lookForWayIn } from "./questions/way-in.ts"
import { lookAtWayBack } from "./questions/way-back.ts"

/** Survives structured clone. */
export interface ObserverConfig {
  /** As the layer 2 thread has it: interfaces whose name this regular expression finds announce nothing. */
  readonly excludeInterfaces?: string
}

interface ObserverState {
  readonly exclude: NamePattern | undefined
}

const questions: {
  readonly [Name in ObserverQuestion]: (looking: Looking) => Looked<Answers[Name]> | Promise<Looked<Answers[Name]>>
} = {
  interfaces: lookAtInterfaces,
  answerers: lookForAnswerers,
  wayIn: lookForWayIn,
  routers: lookAtRouters,
  sessions: lookAtSessions,
  wayBack: lookAtWayBack,
  endpoints: lookAtEndpoints,
}

/**
 * Looks at the network and at this host. It has a thread of its own: whatever a question costs, or breaks, no address falls
 * silent and no session is lost.
 */
export const observerActor: Actor<ObserverConfig, ObserverState, Look> = {
  kind: "observer",
  start({ excludeInterfaces }) {
    const exclude = compilePattern("excludeInterfaces", excludeInterfaces)
    return { exclude: exclude.ok ? exclude.value : undefined }
  },
  receive(state, message, context) {
    // Others may ask meanwhile.
    void look(state, message, context).then((answers) => context.send(message.replyTo, { kind: "seen", answers }))
    return state
  },
}

async function look(
  { exclude }: ObserverState,
  message: Look,
  { environment }: Context<Look>,
): Promise<Observations["answers"]> {
  const { host } = environment
  const interfaces = environment.packets.interfaces()
  const failed = host === undefined ? hindered("failed", "this thread was given no way to ask its host") : undefined
  const asked = message.questions.map(async (name) => {
    if (host === undefined) return [name, failed] as const
    if (!interfaces.ok) return [name, refused(interfaces.error)] as const
    const looking: Looking = { environment, host, subject: message.subject, links: linksOf(interfaces.value, exclude) }
    return [name, await answer(name, looking)] as const
  })
  return Object.fromEntries(await Promise.all(asked))
}

async function answer(name: ObserverQuestion, looking: Looking): Promise<Looked<unknown>> {
  try {
    return await questions[name](looking)
  } catch (error) {
    return hindered("failed", describe(error))
  }
}
