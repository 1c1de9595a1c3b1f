import { isSameTarget } from "../../../diagnosis/connections.ts"
import { restMs } from "../../../protocols/greeting.ts"
import type { ClientConnection, ClientTarget } from "../../../diagnosis/input.ts"
import type { Observations, ObservedHandshake } from "../../../diagnosis/observations.ts"

/** What both ends saw of the command's connections to one Service. */
export interface ClientTest {
  readonly connections: readonly ClientConnection[]
  readonly watched: readonly Observations[]
}

const getHandshakes = ({ answers: { handshakes } }: Observations) =>
  handshakes !== undefined && "observation" in handshakes ? handshakes.observation : undefined

/** The ports that count their connections. A repeated diagnosis takes their last results, and leaves them alone. */
export class SparedPorts {
  #entries: readonly (ClientTest & { readonly target: ClientTarget; readonly untilMs: number })[] = []

  /** Calls `run` with the targets that may get connections now, and adds the last results of the others. */
  async test(
    targets: readonly ClientTarget[],
    run: (targets: readonly ClientTarget[]) => Promise<ClientTest>,
  ): Promise<ClientTest> {
    this.#entries = this.#entries.filter(({ untilMs }) => performance.now() < untilMs)
    const spared = this.#entries.filter(({ target }) => targets.some((one) => isSameTarget(one, target)))
    const fresh = targets.filter((one) => !spared.some(({ target }) => isSameTarget(one, target)))

    const { connections, watched } = await run(fresh)
    const added = fresh
      .map((target) => ({ target, watched, connections: connections.filter((made) => isSameTarget(made, target)) }))
      .filter((entry) => entry.connections.some(({ stoppedBy }) => stoppedBy !== undefined))
    this.#entries = [...this.#entries, ...added.map((entry) => ({ ...entry, untilMs: performance.now() + restMs }))]

    const listEarlier = (node: string): readonly ObservedHandshake[] =>
      spared.flatMap(({ target, watched: earlier }) =>
        earlier
          .flatMap((one) => (one.node === node && getHandshakes(one)?.handshakes) || [])
          .filter((seen) => isSameTarget(seen, target)),
      )
    return {
      connections: [...connections, ...spared.flatMap((entry) => entry.connections)],
      watched: watched.map((one) => {
        const seen = getHandshakes(one)
        if (seen === undefined) return one
        const observation = { ...seen, handshakes: [...seen.handshakes, ...listEarlier(one.node)] }
        return { ...one, answers: { ...one.answers, handshakes: { observation } } }
      }),
    }
  }
}
