import { html } from "htm/preact"
import { useEffect, useState } from "preact/hooks"
import type { ServiceExplanation } from "../../../admin/planning/explain.ts"
import type { Advice } from "../../../../diagnosis/advice.ts"
import type { Diagnosis, DiagnosisStep } from "../../../../diagnosis/diagnosis.ts"
import type { Timeline, ServiceModel, ViewModel } from "../../model/view-model.ts"

import { slowTimeoutMs } from "./api.ts"
import { withBreaks } from "./breaks.ts"
import { useRequest } from "./use-request.ts"
import { toHref } from "./route.ts"
import { EventItem, getEventKey } from "./events.ts"
import { formatCount, formatDate, formatTimeOfDay } from "./format.ts"
import { describeHolders } from "./holders.ts"

type RankedExplanation = ServiceExplanation & {
  /** The nodes that can announce the Service by layer 2, in failover order. The announcing node comes first. */
  readonly order: readonly string[]
}

/** Fetches the explanation of why a Service has its addresses and announcing nodes. Its reasons can change while the Service does not. */
export function useExplanation(serviceModel: ServiceModel | undefined): RankedExplanation | undefined {
  const path = serviceModel && `explanation?service=${encodeURIComponent(serviceModel.key)}`
  const { answer: explained } = useRequest<ServiceExplanation | null>(path, {
    state: JSON.stringify(serviceModel),
    everyMs: 5_000,
  })
  if (serviceModel === undefined || !explained) return undefined
  const { layer2 } = serviceModel.parts?.[0] ?? serviceModel
  const others = explained.announcements.order.filter((node) => !layer2.includes(node))
  return { ...explained, order: [...layer2, ...others] }
}

interface DetailsProps {
  readonly service: string
  /** The Service to show. Absent if it does not exist. */
  readonly serviceModel?: ServiceModel
  readonly view: string
  readonly explanation?: RankedExplanation
  readonly model: ViewModel | undefined
  /** The cluster at the timeline's moment, if that is in the past. */
  readonly past?: ViewModel
  /** Says since when the data is stale, if it is. On a phone, the panel covers the header. */
  readonly staleNote: string | undefined
}

/** Shows the diagnosis, addresses, explanation and events of one Service. */
export function ServiceDetailsPanel({
  service,
  serviceModel,
  view,
  explanation,
  model,
  past,
  staleNote,
}: DetailsProps) {
  const isStale = staleNote !== undefined
  // The API server's address has no namespace, and its findings are all that there is to diagnose.
  const isService = service.includes("/")
  const state = JSON.stringify([serviceModel, model?.health.headline])
  return html`
    <aside class=${isStale ? "details stale" : "details"} aria-label=${`Service ${service}`}>
      <a class="close" href=${toHref({ view })} aria-label="Close">✕</a>
      <h2>${withBreaks(service)}</h2>
      ${past && html`<${PastSummary} service=${service} past=${past} />`}
      ${isStale && html`<p class="warning">${staleNote}</p>`}
      ${model && !serviceModel && html`<p class="muted">${describeAbsence(model, service)}</p>`}
      ${serviceModel?.fault && html`<${Fault} ...${serviceModel.fault} />`}
      ${serviceModel && !isStale && isService && html`<${DiagnosisPanel} ...${{ service, state }} fault=${serviceModel.fault} />`}
      ${serviceModel && html`<${ServiceSummary} serviceModel=${serviceModel} next=${explanation?.order.slice((serviceModel.parts?.[0] ?? serviceModel).layer2.length)} />`}
      ${explanation && html`<${ExplanationPanel} explanation=${explanation} />`}
      <${ServiceEvents} service=${service} />
    </aside>
  `
}

function PastSummary({ service, past }: { readonly service: string; readonly past: ViewModel }) {
  const then = past.services.find(({ key }) => key === service)
  return html`
    <section class="works past">
      <h3>At ${formatDate(past.atMs)} ${formatTimeOfDay(past.atMs)}</h3>
      <p>${then ? describeHolders(then, past) : "The records have no address of this Service."}</p>
    </section>
    <h3>Now</h3>
  `
}

function describeAbsence({ otherClasses = {} }: ViewModel, service: string): string {
  if (!Object.hasOwn(otherClasses, service)) return "There is no LoadBalancer Service with this name."
  const name = otherClasses[service]
  return `Another load balancer manages this Service, because it has ${name ? `the loadBalancerClass ${name}` : "no loadBalancerClass"}.`
}

const Fault = ({ text, severity, fix = [] }: NonNullable<ServiceModel["fault"]>) => html`
  <section class="works fault">
    <p class=${`warning ${severity === "bad" ? "" : "mild"}`}>${text}</p>
    ${renderAdvice("What to do", fix)}
  </section>
`

const maxNamed = 6

function ServiceSummary({
  serviceModel,
  next,
}: {
  readonly serviceModel: ServiceModel
  readonly next?: readonly string[]
}) {
  const { addresses, pool, problem, parts = [] } = serviceModel
  const [{ layer2, bgp } = serviceModel, ...additional] = parts
  return html`
    <p class="addresses mono">${addresses.length === 0 ? "no address" : addresses.map((ip) => html`<span>${withBreaks(ip)}</span>`)}</p>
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
      ${additional.map(
        (part) => html`<dt class="mono">${part.addresses.join(", ")}</dt>
          <dd>${[...part.layer2, ...(part.bgp.length > 0 ? [`BGP from ${formatCount(part.bgp.length, "node")}`] : [])].join(", ") || "not announced"}</dd>`,
      )}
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
  const { answer: past } = useRequest<Timeline>(`past?service=${encodeURIComponent(service)}`, {
    everyMs: 2_000,
  })
  if (past === undefined || past.events.length === 0) return null
  return html`
    <section class="events">
      <h3>Events</h3>
      <ol>
        ${past.events.slice(0, 10).map((event) => html`<${EventItem} key=${getEventKey(event)} event=${event} />`)}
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

const withWarning = { text: "As far as tested, but see above", severity: "warn" }

/** A fault of the network changes nothing in the view model. */
const retestMs = 30_000
/** A fix changes several objects in turn, and each diagnosis reads the whole cluster. */
const settleMs = 1_000
/** An arrow key that is held passes many Services. */
const dwellMs = 200

/** Runs the diagnosis of a Service and shows its result. When `state` changes, the result is void. */
function DiagnosisPanel({
  service,
  state,
  fault,
}: { readonly service: string; readonly state: string } & Pick<ServiceModel, "fault">) {
  const [attempt, setAttempt] = useState(1)
  const [tested, setTested] = useState<string>()
  useEffect(() => {
    if (state === tested) return undefined
    const timer = setTimeout(
      () => {
        setTested(state)
        setAttempt((before) => before + 1)
      },
      tested === undefined ? dwellMs : settleMs,
    )
    return () => clearTimeout(timer)
  }, [state])
  const [from, setFrom] = useState("")
  const [client, setClient] = useState("")
  const query = new URLSearchParams({ service, from: client, attempt: String(attempt) })
  const { answer: found, failure } = useRequest<Diagnosis | null>(state === tested ? `diagnosis?${query}` : undefined, {
    everyMs: retestMs,
    timeoutMs: slowTimeoutMs,
  })
  const isBusy = found === undefined && failure === undefined

  const verdict = found && (found.state === "works" && fault ? withWarning : verdicts[found.state])
  const isAdvised = JSON.stringify(found?.fix) === JSON.stringify(fault?.fix)

  const submit = (event: Event) => {
    event.preventDefault()
    setClient(from.trim())
    setAttempt(attempt + 1)
  }

  return html`
    <section class="works" aria-busy=${isBusy}>
      <h3>Does it work? ${verdict && html`<span class=${`verdict ${verdict.severity}`}>${verdict.text}</span>`}</h3>
      ${isBusy && html`<p class="muted busy">Probing the network …</p>`}
      ${failure && html`<p class="warning">${failure}</p>`}
      ${found && html`<p>${found.line}</p>${renderAdvice("What to do", isAdvised ? [] : found.fix)}`}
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
