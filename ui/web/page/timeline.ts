import { html } from "htm/preact"
import { useState } from "preact/hooks"
import type { Happening, Past, Picture } from "../../model/picture.ts"

import { useAsked } from "./asked.ts"
import { MapView } from "./map.ts"
import { clock, date, duration } from "./words.ts"

interface TimelineProps {
  readonly picture: Picture
  readonly selected?: string
}

const spans = [
  { name: "15 min", ms: 900_000 },
  { name: "1 h", ms: 3_600_000 },
  { name: "24 h", ms: 86_400_000 },
  { name: "7 d", ms: 604_800_000 },
] as const

/** What happened, and the map as it was at any moment. */
export function TimelineView({ picture, selected }: TimelineProps) {
  const [about, setAbout] = useState("")
  const [spanMs, setSpanMs] = useState<number>(spans[0].ms)
  const [atMs, setAtMs] = useState<number | undefined>(undefined)
  const steady = { isSteady: true }
  const { answer: past, failure } = useAsked<Past>(`past?about=${encodeURIComponent(about.trim())}`, {
    everyMs: 2_000,
    ...steady,
  })
  const { answer: then } = useAsked<Picture>(atMs === undefined ? undefined : `picture-at?ms=${atMs}`, steady)
  const nowMs = Math.max(picture.atMs, Date.now())
  return html`
    <form class="search" role="search" onSubmit=${(event: Event) => event.preventDefault()}>
      <input
        type="search"
        placeholder="Address, Service, node or router"
        aria-label="What happened to"
        value=${about}
        onInput=${({ currentTarget }: { readonly currentTarget: HTMLInputElement }) => setAbout(currentTarget.value)}
      />
      ${spans.map(
        ({ name, ms }) =>
          html`<button type="button" aria-pressed=${ms === spanMs} onClick=${() => setSpanMs(ms)}>${name}</button>`,
      )}
    </form>
    ${failure && html`<p class="warning">${failure}</p>`}
    ${past && past.unheard.length > 0 && html`<${Unheard} unheard=${past.unheard} />`}
    <${Slider} happenings=${past?.happenings ?? []} ...${{ fromMs: nowMs - spanMs, nowMs, atMs, setAtMs }} />
    <div class="then">
      <section aria-label="The map at that moment">
        <${MapView} picture=${then ?? picture} selected=${selected} view="timeline" />
      </section>
      ${past && html`<${Happenings} past=${past} atMs=${atMs} setAtMs=${setAtMs} />`}
    </div>
  `
}

/** Where one does not answer, often none does, and for the same reason. */
function Unheard({ unheard: [first, ...others] }: { readonly unheard: readonly string[] }) {
  const more = others.length === 0 ? "" : `, and ${others.length} more do not answer`
  return html`<p class="warning" title=${others.join("\n")}>${first}${more}</p>`
}

interface SliderProps {
  readonly happenings: readonly Happening[]
  readonly fromMs: number
  readonly nowMs: number
  /** Absent: now. */
  readonly atMs?: number
  readonly setAtMs: (atMs: number | undefined) => void
}

const bars = 120

/** How much happened when; the handle goes to a moment. */
function Slider({ happenings, fromMs, nowMs, atMs, setAtMs }: SliderProps) {
  const counts = Array.from({ length: bars }, () => ({ all: 0, bad: 0 }))
  for (const { atMs, mood } of happenings) {
    const count = counts[Math.floor((bars * (atMs - fromMs)) / (nowMs - fromMs + 1))]
    if (count === undefined) continue
    count.all++
    if (mood === "bad") count.bad++
  }
  const most = Math.max(4, ...counts.map(({ all }) => all))
  const moved = ({ currentTarget }: { readonly currentTarget: HTMLInputElement }) => {
    const wanted = currentTarget.valueAsNumber
    setAtMs(wanted >= nowMs ? undefined : wanted)
  }
  return html`
    <section class="card slider">
      <p>
        <b>${atMs === undefined ? "Now" : `${date(atMs)} ${clock(atMs)}`}</b>
        ${atMs !== undefined && html`<span class="muted">${duration(nowMs - atMs)} ago</span>`}
        ${atMs !== undefined && html`<button type="button" onClick=${() => setAtMs(undefined)}>Back to now</button>`}
      </p>
      <svg viewBox=${`0 0 ${bars} 40`} preserveAspectRatio="none" aria-hidden="true">
        ${counts.map(({ all, bad }, i) => {
          const [high, red] = [(36 * all) / most, (36 * bad) / most]
          return html`
            <rect x=${i + 0.1} width="0.8" y=${40 - high} height=${high} class="plain" />
            <rect x=${i + 0.1} width="0.8" y=${40 - red} height=${red} class="bad" />
          `
        })}
      </svg>
      <input type="range" aria-label="Moment" min=${fromMs} max=${nowMs} value=${atMs ?? nowMs} step="1" onInput=${moved} />
      <p class="muted ends"><span>${date(fromMs)} ${clock(fromMs)}</span><span>now</span></p>
    </section>
  `
}

interface HappeningsProps {
  readonly past: Past
  readonly atMs?: number
  readonly setAtMs: (atMs: number) => void
}

function Happenings({ past: { happenings, count }, atMs, setAtMs }: HappeningsProps) {
  return html`
    <section class="card happened" aria-label="What happened">
      <h3>What happened</h3>
      ${happenings.length === 0 && html`<p class="muted">Nothing is known.</p>`}
      <ol>
        ${happenings.slice(0, 200).map(
          (one) => html`
            <li class=${atMs !== undefined && one.atMs > atMs ? "later" : ""}>
              <button type="button" onClick=${() => setAtMs(one.atMs)} title="Show the map at this moment">
                <time class="mono">${clock(one.atMs)}</time><i class=${`mark ${one.mood}`}></i>
                <span>${one.text}<small>${one.because}</small></span>
              </button>
            </li>
          `,
        )}
      </ol>
      ${count > 200 && html`<p class="muted">The newest 200 of ${count.toLocaleString("en")}.</p>`}
    </section>
  `
}
