import type { KeyedVerdict, SpeakerStatus, StatusQuery } from "../../../actors/announcer/messages.ts"
import { ForbiddenError, UserError } from "../../../common/user-error.ts"
import { askEach } from "../connect/ask-each.ts"
import type { Daemon } from "../connect/daemons.ts"
import { fetchSpeakerStatus } from "../connect/debug-client.ts"

/** The status of each speaker that responded, and the error of each speaker that did not. */
export interface SpeakerStatuses {
  readonly answers: readonly { readonly daemon: Daemon; readonly status: SpeakerStatus }[]
  /** The error of each speaker that did not respond, by node. */
  readonly silent: ReadonlyMap<string, string>
  /** True if the user may not forward ports to the speakers. */
  readonly isForbidden: boolean
}

/** The number of speakers that a command asks about all Services. */
export const maxFullStatuses = 8

/** Reads the status of each speaker. The answers are in the order of `speakers`. */
export async function readSpeakerStatuses(
  speakers: readonly Daemon[],
  getQuery?: (daemon: Daemon) => StatusQuery | undefined,
): Promise<SpeakerStatuses> {
  const answers: SpeakerStatuses["answers"][number][] = []
  const silent = new Map<string, string>()
  const verdicts = new Map<string, KeyedVerdict>()
  let isForbidden = false

  async function read(daemon: Daemon) {
    try {
      const status = await fetchSpeakerStatus(daemon.at, getQuery?.(daemon), daemon.name, verdicts)
      if (status !== null) return [{ daemon, status }]
      silent.set(daemon.name, `${daemon.name || "the speaker"} did not respond in time`)
    } catch (thrown) {
      if (!(thrown instanceof UserError)) throw thrown
      isForbidden ||= thrown instanceof ForbiddenError
      silent.set(daemon.name, thrown.message)
    }
    return []
  }

  for await (const answered of askEach(speakers, read)) answers.push(...answered)
  return { answers, silent, isForbidden }
}

/** Reads all Services from a few speakers, and from each other one only what it announces. */
export async function readLayer2Statuses(speakers: readonly Daemon[]): Promise<SpeakerStatuses> {
  const answers: SpeakerStatuses["answers"][number][] = []
  const silent = new Map<string, string>()
  let isForbidden = false

  for (let from = 0; from < speakers.length;) {
    // A speaker that is silent, or has not loaded the cluster yet, cannot stand for the others.
    const isCovered = answers.some(({ status }) => status.synced && status.configuration.loaded)
    const batch = speakers.slice(from, isCovered ? undefined : from + maxFullStatuses)
    const read = await readSpeakerStatuses(batch, () => ({ services: isCovered ? "layer2" : "all" }))
    answers.push(...read.answers)
    for (const [node, error] of read.silent) silent.set(node, error)
    isForbidden ||= read.isForbidden
    from += batch.length
  }
  return { answers, silent, isForbidden }
}
