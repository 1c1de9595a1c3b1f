import { html } from "htm/preact"
import { useState } from "preact/hooks"
import type { InjectableFault } from "../../model/view-model.ts"
import { requestApi, type RequestError, slowTimeoutMs } from "./api.ts"

const names = {
  speaker: { break: "Kill speaker", restore: "Start speaker" },
  link: { break: "Cut link", restore: "Restore link" },
  gossip: { break: "Cut gossip", restore: "Restore gossip" },
} as const

interface ExperimentsProps {
  /** The faults that can be injected on one node. */
  readonly experiments: readonly InjectableFault[]
  readonly report: (text: string) => void
}

/** Shows the buttons that inject and repair faults in the local test cluster (`troupe lab`). */
export function ExperimentButtons({ experiments, report }: ExperimentsProps) {
  const [isBusy, setBusy] = useState(false)
  const change = async (experiment: InjectableFault) => {
    setBusy(true)
    const wanted = JSON.stringify({ ...experiment, isBroken: !experiment.isBroken })
    report(
      await requestApi<string>("experiment", { body: wanted, timeoutMs: slowTimeoutMs }).then(
        String,
        (thrown) => (thrown as RequestError).message,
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
