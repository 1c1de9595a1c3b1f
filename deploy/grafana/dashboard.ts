import { BigValueTextMode, ReduceDataOptionsBuilder } from "@grafana/grafana-foundation-sdk/common"
import {
  type Dashboard,
  DashboardBuilder,
  DatasourceVariableBuilder,
  MappingType,
  QueryVariableBuilder,
  RowBuilder,
  ThresholdsConfigBuilder,
  ThresholdsMode,
  VariableRefresh,
} from "@grafana/grafana-foundation-sdk/dashboard"
import { DataqueryBuilder, PromQueryFormat } from "@grafana/grafana-foundation-sdk/prometheus"
import { PanelBuilder as StatBuilder } from "@grafana/grafana-foundation-sdk/stat"
import { PanelBuilder as TableBuilder } from "@grafana/grafana-foundation-sdk/table"
import { PanelBuilder as GraphBuilder } from "@grafana/grafana-foundation-sdk/timeseries"
import { type PanelSpec, dashboardRows } from "./panels.ts"

const source = { type: "prometheus", uid: "${datasource}" }
const metric = /\b(?:troupe|metallb|process|nodejs|workqueue|controller_runtime|rest_client)_\w+/g

/** Adds the dashboard's cluster and instance variables as label matchers to each metric of a query. */
export function applyDashboardVariables(expr: string, { isClusterWide }: Pick<PanelSpec, "isClusterWide">): string {
  const labels = isClusterWide ? 'cluster=~"$cluster"' : 'cluster=~"$cluster", instance=~"$instance"'
  return expr.replaceAll(metric, (name) => `${name}{${labels}}`).replaceAll("}{", ", ")
}

/** Builds the Grafana dashboard model. */
export function buildDashboard(): Dashboard {
  const builder = new DashboardBuilder("Troupe")
    .uid("troupe")
    .description("Announced addresses, pool usage and BGP session states")
    .tags(["kubernetes", "load balancer"])
    .refresh("30s")
    .time({ from: "now-6h", to: "now" })
    .withVariable(new DatasourceVariableBuilder("datasource").label("Data source").type("prometheus"))
    .withVariable(buildVariable("cluster", "Cluster"))
    .withVariable(buildVariable("instance", "Node or Pod"))
  for (const { title, panels } of dashboardRows) {
    builder.withRow(new RowBuilder(title))
    for (const panel of panels) builder.withPanel(buildPanel(panel))
  }
  return builder.build()
}

/** Builds a Grafana dashboard variable for a label. Its "All" value also matches series that lack the label. */
const buildVariable = (label: string, title: string) =>
  new QueryVariableBuilder(label)
    .label(title)
    .datasource(source)
    .query(`label_values(troupe_actors, ${label})`)
    .refresh(VariableRefresh.OnTimeRangeChanged)
    .multi(true)
    .includeAll(true)
    .allValue(".*")
    .current({ selected: true, text: "All", value: "$__all" })

function buildPanel(spec: PanelSpec) {
  const { title, description, unit = "short", emptyText = "Nothing reported" } = spec
  const panel = createPanelBuilder(spec)
    .title(title)
    .description(description)
    .datasource(source)
    .unit(unit)
    .noValue(emptyText)
  for (const [i, { expr, legend }] of spec.queries.entries()) {
    const query = new DataqueryBuilder()
      .refId("AB"[i] ?? "")
      .expr(applyDashboardVariables(expr, spec))
      .legendFormat(legend)
    query.datasource(source)
    if (spec.shows === "table") query.format(PromQueryFormat.Table)
    panel.withTarget(spec.shows === "graph" ? query.range() : query.instant())
  }
  return panel
}

function createPanelBuilder({ shows, redFrom, redBelow, valueNames, width = 8 }: PanelSpec) {
  if (shows === "graph") return new GraphBuilder().span(12).height(8).min(0)
  if (shows === "table") {
    const hidden = { excludeByName: { Time: true, Value: true } }
    return new TableBuilder().span(24).height(9).withTransformation({ id: "organize", options: hidden })
  }
  const stat = new StatBuilder()
    .span(width)
    .textMode(BigValueTextMode.ValueAndName)
    .height(6)
    .reduceOptions(new ReduceDataOptionsBuilder().calcs(["lastNotNull"]))
  if (valueNames !== undefined) {
    const options = Object.fromEntries(valueNames.map((text, index) => [index, { text, index }]))
    stat.mappings([{ type: MappingType.ValueToText, options }])
  }
  // Always set thresholds. By default, Grafana shows every value of 80 or more in red.
  if (redFrom !== undefined) return stat.thresholds(buildThresholds([0, "green"], [redFrom, "red"]))
  if (redBelow !== undefined) return stat.thresholds(buildThresholds([0, "red"], [redBelow, "green"]))
  return stat.thresholds(buildThresholds())
}

const buildThresholds = (...colors: readonly (readonly [from: number, color: string])[]) =>
  new ThresholdsConfigBuilder()
    .mode(ThresholdsMode.Absolute)
    .steps([{ value: null, color: "text" }, ...colors.map(([value, color]) => ({ value, color }))])
