import dashboard from "../../../deploy/chart/files/dashboard.json" with { type: "json" }

export interface Panel {
  readonly type: string
  readonly options?: { readonly legend?: { readonly showLegend?: boolean } }
  readonly fieldConfig?: {
    readonly defaults: {
      readonly thresholds?: { readonly steps: readonly { readonly value: number | null; readonly color: string }[] }
    }
  }
  readonly title: string
  readonly targets?: readonly { readonly expr: string }[]
  readonly panels?: readonly Panel[]
}

/** Lists the queries of the shipped dashboard as Grafana sends them, for all nodes and graphs with steps of `stepSeconds`. */
export function listDashboardQueries(stepSeconds = 60): readonly { readonly title: string; readonly expr: string }[] {
  const variables = { cluster: "", node: ".*", __interval: `${stepSeconds}s`, __rate_interval: "5m" }
  const interpolate = (expr: string) =>
    Object.entries(variables).reduce((text, [name, value]) => text.replaceAll(`$${name}`, value), expr)
  return (dashboard.panels as readonly Panel[])
    .flatMap((panel) => [panel, ...(panel.panels ?? [])])
    .flatMap(({ title, targets = [] }) => targets.map(({ expr }) => ({ title, expr: interpolate(expr) })))
}

/** Returns the first query of a panel. */
export function getPanelQuery(title: string, stepSeconds?: number): string {
  const found = listDashboardQueries(stepSeconds).find((query) => query.title === title)
  if (found === undefined) throw new Error(`the dashboard has no panel ${title}`)
  return found.expr
}
