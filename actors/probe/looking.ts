import type {
  Hindrance,
  HindranceReason,
  InterfaceSeen,
  Looked,
  Observations,
  Question,
} from "../../diagnosis/observations.ts"
import type { HostPort, NetworkError, NetworkInterface, Environment } from "../../supervision/environment.ts"
import { judgeInterface, type NamePattern } from "../layer2/selection.ts"
import type { Subject } from "./messages.ts"
import type { RequestBudget } from "./request-budget.ts"

/** What every question is answered with. */
export interface Looking {
  readonly environment: Environment
  readonly host: HostPort
  readonly budget: RequestBudget
  readonly subject: Subject
  readonly links: readonly Link[]
}

/** An interface of this node, and whether its speaker can announce there. */
export interface Link extends NetworkInterface {
  readonly canAnnounce: boolean
  /** The first rule that keeps the speaker from answering ARP or NDP here. */
  readonly restriction?: InterfaceSeen["restriction"]
}

export function linksOf(interfaces: readonly NetworkInterface[], exclude: NamePattern | undefined): readonly Link[] {
  return interfaces.map((link) => {
    const { decision, because } = judgeInterface(link, exclude)
    return { ...link, canAnnounce: decision.arp || decision.ndp, restriction: because[0]?.rule }
  })
}

export const seen = <Seen>(value: Seen): Looked<Seen> => ({ seen: value })

export const hindered = (reason: HindranceReason, because: string): { readonly couldNotLook: Hindrance } => ({
  couldNotLook: { reason, because },
})

/** The same hindrance for all of these questions. */
export const failed = (questions: readonly Question[], because: string): Observations["answers"] =>
  Object.fromEntries(questions.map((name) => [name, hindered("failed", because)]))

export const refused = ({ code, message }: NetworkError): { readonly couldNotLook: Hindrance } =>
  hindered(code === "EPERM" || code === "EACCES" ? "not-permitted" : "failed", message)

/** Combines the parts of one probe. If a part could not be probed, the whole is incomplete and has that reason. */
export function together<Part>(parts: readonly Looked<Part>[]): Looked<readonly Part[]> {
  const found = parts.flatMap((part) => ("seen" in part ? [part.seen] : []))
  const hindrance = parts.find((part) => "couldNotLook" in part)
  return hindrance ?? seen(found)
}

export const pause = (environment: Environment, ms: number): Promise<void> =>
  new Promise((resolve) => void environment.timers.after(ms, resolve))

/** More digits would only look precise. */
export const tenths = (ms: number): number => Math.round(ms * 10) / 10
