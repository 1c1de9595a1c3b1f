import { html } from "htm/preact"
import { useState } from "preact/hooks"
import type { ServiceExplanation } from "../../../admin/planning/explain.ts"
import type { Advice } from "../../../../diagnosis/advice.ts"
import type { Diagnosis, DiagnosisStep } from "../../../../diagnosis/diagnosis.ts"
import type { Timeline, ServiceModel } from "../../model/view-model.ts"

import { useRequest } from "./use-request.ts"
import { toHref } from "./route.ts"
import { EventItem } from "./events.ts"
import { formatCount } from "./format.ts"

type RankedExplanation = ServiceExplanation & {
  /** The nodes that can announce the Service by layer 2, in failover order. The announcing node comes first. */
  readonly order: readonly string[]
}

/** Fetches the explanation of why a Service has its addresses and announcing nodes. Fetches it again when the Service changes. */
export function useExplanation(serviceModel: ServiceModel | undefined): RankedExplanation | undefined {
  const path = serviceModel && `explanation?service=${encodeURIComponent(serviceModel.key)}`
  const { answer: explained } = useRequest<ServiceExplanation | null>(path, {
    state: JSON.stringify(serviceModel),
  })
  if (serviceModel === undefined || !explained) return undefined
  const others = explained.announcements.order.filter((node) => !serviceModel.layer2.includes(node))
  return { ...explained, order: [...serviceModel.layer2, ...others] }
}

interface DetailsProps {
  readonly service: string
  /** The Service to show. Absent if it does not exist. */
  readonly serviceModel?: ServiceModel
  readonly view: string
  readonly explanation?: RankedExplanation
}

/** Shows the diagnosis, addresses, explanation and events of one Service. */
export function ServiceDetailsPanel({ service, serviceModel, view, explanation }: DetailsProps) {
  return html`
    <aside class="details" aria-label=${`Service ${service}`}>
      <a class="close" href=${toHref({ view })} aria-label="Close">✕</a>
      <h2>${service}</h2>
      ${serviceModel === undefined && html`<p class="muted">There is no LoadBalancer Service with this name.</p>`}
      ${serviceModel && html`<${DiagnosisPanel} service=${service} />`}
      ${serviceModel && html`<${ServiceSummary} serviceModel=${serviceModel} next=${explanation?.order.slice(serviceModel.layer2.length)} />`}
      ${explanation && html`<${ExplanationPanel} explanation=${explanation} />`}
      <${ServiceEvents} service=${service} />
    </aside>
  `
}

const maxNamed = 6

function ServiceSummary({
  serviceModel,
  next,
}: {
  readonly serviceModel: ServiceModel
  readonly next?: readonly string[]
}) {
  const { addresses, pool, layer2, bgp, problem } = serviceModel
  return html`
    <p class="addresses mono">${addresses.length === 0 ? "no address" : addresses.map((ip) => html`<span>${ip}</span>`)}</p>
    <dl>
      <dt>Ports</dt>
      <dd>${serviceModel.ports?.join(", ") || "none"}</dd>
      <dt>Pool</dt>
      <dd>${pool ?? "none"}</dd>
      <dt>Layer 2 node</dt>
      <dd>${layer2.join(", ") || "none"}</dd>
      ${
        layer2.length > 0 &&
        next !== undefined &&
        html`<dt>Standby</dt>
          <dd>${next.slice(0, 3).join(", ") || "none"}</dd>`
      }
      <dt>BGP nodes</dt>
      <dd>${bgp.length > maxNamed ? formatCount(bgp.length, "node") : bgp.join(", ") || "none"}</dd>
    </dl>
    ${problem !== undefined && html`<p class="warning">${problem}</p>`}
  `
}

function ExplanationPanel({ explanation }: { readonly explanation: RankedExplanation }) {
  const { addresses, allocation, announcements, sharesWith } = explanation
  return html`
    <details open>
      <summary>${addresses.length === 0 ? "Why the Service has no address" : "Why the Service has this address"}</summary>
      <ul>
        ${[...allocation.reasons, allocation.rule].map((text) => text && html`<li>${text}</li>`)}
        ${sharesWith.length > 0 && html`<li>the Service shares the address with ${sharesWith.join(", ")}</li>`}
      </ul>
      ${
        addresses.length === 0 &&
        html`<ul>
          ${allocation.pools.map((candidate) => html`<li><b>${candidate.pool}</b>: ${candidate.result}</li>`)}
        </ul>`
      }
    </details>
    <details>
      <summary>Decision of each node</summary>
      <ul>
        ${announcements.nodes.map(
          ({ node, layer2, bgp }) => html`
            <li><b>${node}</b><br />layer 2: ${layer2.reasons.join("; ")}<br />BGP: ${bgp.reasons.join("; ")}</li>
          `,
        )}
      </ul>
    </details>
  `
}

/** Lists the latest events of a Service. */
function ServiceEvents({ service }: { readonly service: string }) {
  const { answer: past } = useRequest<Timeline>(`past?subject=${encodeURIComponent(service)}`, {
    everyMs: 2_000,
  })
  if (past === undefined || past.events.length === 0) return null
  return html`
    <section class="events">
      <h3>Events</h3>
      <ol>
        ${past.events.slice(0, 10).map((event) => html`<${EventItem} event=${event} />`)}
      </ol>
    </section>
  `
}

const resultClasses = { passed: "good", failed: "bad", unknown: "idle", "not-applicable": "idle" } as const

const verdicts = {
  works: { text: "Yes, as far as tested", severity: "good" },
  broken: { text: "A check failed", severity: "bad" },
  unknown: { text: "Unknown", severity: "warn" },
  unmanaged: { text: "Not managed by Troupe", severity: "muted" },
} as const

/** Runs the diagnosis of a Service and shows its result. */
function DiagnosisPanel({ service }: { readonly service: string }) {
  const [attempt, setAttempt] = useState(1)
  const [from, setFrom] = useState("")
  const [client, setClient] = useState("")
  const query = new URLSearchParams({ service, from: client, attempt: String(attempt) })
  const { answer: found, failure } = useRequest<Diagnosis | null>(`diagnosis?${query}`)
  const isBusy = found === undefined && failure === undefined

  const submit = (event: Event) => {
    event.preventDefault()
    setClient(from.trim())
    setAttempt(attempt + 1)
  }

  return html`
    <section class="works" aria-busy=${isBusy}>
      <h3>Does it work? ${found && html`<span class=${`verdict ${verdicts[found.state].severity}`}>${verdicts[found.state].text}</span>`}</h3>
      ${isBusy && html`<p class="muted busy">Probing the network …</p>`}
      ${failure && html`<p class="warning">${failure}</p>`}
      ${found && html`<p>${found.line}</p>${renderAdvice("What to do", found.fix)}`}
      <details>
        <summary>What was tested${found && found.warnings.length > 0 && html` <span class="warn">(${formatCount(found.warnings.length, "warning")})</span>`}</summary>
        ${found && html`<${DiagnosisResult} diagnosis=${found} />`}
        <form class="search" onSubmit=${submit}>
          <input
            type="search"
            placeholder="A client's IP, or: nodes"
            aria-label="IP address of a client, to test the return path to it, or the word nodes, to test from the nodes only"
            value=${from}
            onInput=${({ currentTarget }: { readonly currentTarget: HTMLInputElement }) => setFrom(currentTarget.value)}
          />
          <button disabled=${isBusy}>Test again</button>
        </form>
      </details>
    </section>
  `
}

const renderAdvice = (title: string, items: readonly Advice[]) => html`
  ${items.length > 0 && html`<h4>${title}</h4>`}
  ${items.map(
    ({ text, run }) =>
      html`${text !== undefined && html`<p>${text}</p>`}${run !== undefined && html`<pre>${run}</pre>`}`,
  )}
`

function DiagnosisResult({
  diagnosis: { steps, evidence, candidates, warnings, past, untested },
}: {
  readonly diagnosis: Diagnosis
}) {
  return html`
    <ol class="steps">
      ${steps.map(
        ({ step, result, text }: DiagnosisStep) => html`
          <li>
            <i class=${`mark ${resultClasses[result]}`} role="img" aria-label=${result}></i>
            <b>${step}</b><span>${text}</span>
          </li>
        `,
      )}
    </ol>
    ${evidence.length > 0 && html`<ul>${evidence.map((text) => html`<li>${text}</li>`)}</ul>`}
    ${renderAdvice("Possible causes", candidates)}
    ${warnings.map((text) => html`<p class="muted">Warning: ${text}</p>`)}
    ${past && html`<p class="muted">${past}</p>`}
    ${untested.map((text) => html`<p class="muted">${text}</p>`)}
  `
}
