import { html } from "htm/preact"
import { useState } from "preact/hooks"
import type { LabFaultInjectionAction } from "../../model/view-model.ts"
import { requestDashboardApi, type DashboardApiError } from "./api.ts"

const names = {
  speaker: { break: "Kill speaker", restore: "Start speaker" },
  link: { break: "Cut link", restore: "Restore link" },
  gossip: { break: "Cut gossip", restore: "Restore gossip" },
} as const

interface ExperimentsProps {
  /** The faults that can be injected on one node. */
  readonly experiments: readonly LabFaultInjectionAction[]
  readonly report: (text: string) => void
}

/** Shows the buttons that inject and repair faults in the local test cluster (`troupe lab`). */
export function FaultInjectionButtons({ experiments, report }: ExperimentsProps) {
  const [isBusy, setBusy] = useState(false)
  const change = async (experiment: LabFaultInjectionAction) => {
    setBusy(true)
    const wanted = JSON.stringify({ ...experiment, isBroken: !experiment.isBroken })
    report(
      await requestDashboardApi<string>("experiment", wanted).then(
        String,
        (thrown) => (thrown as DashboardApiError).message,
      ),
    )
    setBusy(false)
  }
  return html`
    <p class="experiments">
      ${experiments.map(
        (experiment) => html`
          <button type="button" disabled=${isBusy} class=${experiment.isBroken ? "broken" : ""} onClick=${() => change(experiment)}>
            ${names[experiment.target][experiment.isBroken ? "restore" : "break"]}
          </button>
        `,
      )}
    </p>
  `
}
