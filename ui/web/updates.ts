import { isDeepStrictEqual } from "node:util"
import type { ViewModel, ServiceModel, Update } from "../model/view-model.ts"

/** The newest view model, for those who wait for a newer one than they have. */
export interface Updates {
  /** Something may have changed. */
  readonly touch: () => void
  /**
   * What is new since the version that somebody has, as JSON of an `Update`. Who has the newest waits for the next one, and
   * after a while gets undefined.
   */
  readonly after: (version: string) => Promise<string | undefined>
  readonly stop: () => void
}

/** Changes come in crowds. One view model for all that come within this time. */
const gatherMs = 20
const patienceMs = 20_000

export function startUpdates(draw: () => ViewModel): Updates {
  const waiting = new Set<() => void>()
  let version = 0
  let newest: Drawn | undefined
  /** From the version before the newest. */
  let update = ""
  let timer: NodeJS.Timeout | undefined
  let isTouched = false

  function renew(): void {
    const beganMs = performance.now()
    const drawn = drawnFrom(draw())
    const changes = changesSince(newest, drawn)
    // A large cluster may change all the time: no more than a third of it is spent on drawing.
    timer = setTimeout(rest, Math.max(gatherMs, 2 * (performance.now() - beganMs)))
    if (changes === undefined) return
    version++
    newest = drawn
    update = JSON.stringify({ version: String(version), whole: version === 1, ...changes } satisfies Update)
    for (const wake of waiting) wake()
  }

  function rest(): void {
    timer = undefined
    if (isTouched) later()
  }

  function later(): void {
    isTouched = false
    timer = setTimeout(renew, gatherMs)
  }

  /** For who has another version than the one before the newest, as a page that has just been opened. */
  const whole = (drawn: Drawn): string =>
    JSON.stringify({ version: String(version), whole: true, ...everythingIn(drawn) } satisfies Update)

  return {
    touch() {
      isTouched = true
      if (timer === undefined) later()
    },
    async after(known) {
      if (newest !== undefined && known !== String(version))
        return known === String(version - 1) ? update : whole(newest)
      const isWoken = await new Promise<boolean>((resolve) => {
        const done = (changed: boolean) => {
          clearTimeout(late)
          waiting.delete(wake)
          resolve(changed)
        }
        const wake = () => done(true)
        const late = setTimeout(() => done(false), patienceMs)
        waiting.add(wake)
      })
      return isWoken ? update : undefined
    },
    stop() {
      clearTimeout(timer)
      for (const wake of waiting) wake()
    },
  }
}

/** A view model in parts that can be compared. */
interface Drawn {
  readonly atMs: number
  readonly services: ReadonlyMap<string, ServiceModel>
  /** All else, by the name of the part. */
  readonly parts: ReadonlyMap<string, unknown>
}

function drawnFrom({ atMs, services, ...rest }: ViewModel): Drawn {
  return { atMs, services: new Map(services.map((one) => [one.key, one])), parts: new Map(Object.entries(rest)) }
}

type Changes = Pick<Update, "model" | "services" | "gone">

const everythingIn = ({ atMs, services, parts }: Drawn): Changes => ({
  model: { atMs, ...Object.fromEntries(parts) },
  services: [...services.values()],
  gone: [],
})

/** Undefined: nothing but the time. */
function changesSince(before: Drawn | undefined, now: Drawn): Changes | undefined {
  if (before === undefined) return everythingIn(now)
  const services = [...now.services.values()].filter((one) => !isSame(one, before.services.get(one.key)))
  const gone = [...before.services.keys()].filter((key) => !now.services.has(key))
  const parts = [...now.parts].filter(([name, value]) => !isDeepStrictEqual(value, before.parts.get(name)))
  if (services.length + gone.length + parts.length === 0) return undefined
  return {
    model: { atMs: now.atMs, ...Object.fromEntries(parts) },
    services,
    gone,
  }
}

/** Most Services are the same object in both view models: see `build-view-model.ts`. */
const isSame = (a: ServiceModel, b: ServiceModel | undefined): boolean => a === b || isDeepStrictEqual(a, b)
