import type { Answers, Looked, Observations } from "../../diagnosis/observations.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import { describe } from "../../supervision/describe.ts"
import { compilePattern, type NamePattern } from "../layer2/selection.ts"
import { failed, hindered, linksOf, type Looking } from "./looking.ts"
import type { Look, ObserverQuestion } from "./messages.ts"
import { probeAnswerers } from "./questions/answerers.ts"
import { lookAtEndpoints } from "./questions/endpoints.ts"
import { lookAtInterfaces } from "./questions/interfaces.ts"
import { lookAtRouters } from "./questions/routers.ts"
import { lookAtSessions } from "./questions/sessions.ts"
import { probeIngress, probeNextHop } from "./questions/ingress.ts"
import { probeReturnPath } from "./questions/return-path.ts"
import { RequestBudget } from "./request-budget.ts"

/** Survives structured clone. */
export interface ObserverConfig {
  /** As the layer 2 thread has it: interfaces whose name this regular expression finds announce nothing. */
  readonly excludeInterfaces?: string
}

interface ObserverState {
  readonly exclude: NamePattern | undefined
  readonly budget: RequestBudget
}

const questions: {
  readonly [Name in ObserverQuestion]: (looking: Looking) => Looked<Answers[Name]> | Promise<Looked<Answers[Name]>>
} = {
  interfaces: lookAtInterfaces,
  answerers: probeAnswerers,
  ingress: probeIngress,
  nextHop: probeNextHop,
  routers: lookAtRouters,
  sessions: lookAtSessions,
  returnPath: probeReturnPath,
  endpoints: lookAtEndpoints,
}

/**
 * Looks at the network and at this host. It has a thread of its own: whatever a question costs, or breaks, no address falls
 * silent and no session is lost.
 */
export const observerActor: Actor<ObserverConfig, ObserverState, Look> = {
  kind: "observer",
  start({ excludeInterfaces }, { environment }) {
    const exclude = compilePattern("excludeInterfaces", excludeInterfaces)
    return { exclude: exclude.ok ? exclude.value : undefined, budget: new RequestBudget(environment.timers) }
  },
  receive(state, message, context) {
    // Others may ask meanwhile.
    void look(state, message, context).then((answers) => context.send(message.replyTo, { kind: "seen", answers }))
    return state
  },
}

async function look(
  { exclude, budget }: ObserverState,
  message: Look,
  { environment }: Context<Look>,
): Promise<Observations["answers"]> {
  const { host } = environment
  const interfaces = environment.packets.interfaces()
  if (host === undefined) return failed(message.questions, "the probe thread has no access to the host")
  if (!interfaces.ok) return failed(message.questions, interfaces.error.message)
  const links = linksOf(interfaces.value, exclude)
  const looking: Looking = { environment, host, budget, subject: message.subject, links }
  const asked = message.questions.map(async (name) => [name, await answer(name, looking)] as const)
  return Object.fromEntries(await Promise.all(asked))
}

async function answer(name: ObserverQuestion, looking: Looking): Promise<Looked<unknown>> {
  try {
    return await questions[name](looking)
  } catch (error) {
    return hindered("failed", describe(error))
  }
}
