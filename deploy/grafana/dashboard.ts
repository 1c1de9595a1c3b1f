import { PanelBuilder as GaugesBuilder } from "@grafana/grafana-foundation-sdk/bargauge"
import * as common from "@grafana/grafana-foundation-sdk/common"
import {
  type Dashboard,
  DashboardBuilder,
  DashboardCursorSync,
  DatasourceVariableBuilder,
  FieldColorBuilder,
  FieldColorModeId,
  MappingType,
  QueryVariableBuilder,
  RowBuilder,
  ThresholdsConfigBuilder,
  ThresholdsMode,
  type ValueMapping,
  VariableRefresh,
  VariableSort,
} from "@grafana/grafana-foundation-sdk/dashboard"
import { DataqueryBuilder, PromQueryFormat } from "@grafana/grafana-foundation-sdk/prometheus"
import { PanelBuilder as StatBuilder } from "@grafana/grafana-foundation-sdk/stat"
import { PanelBuilder as TableBuilder } from "@grafana/grafana-foundation-sdk/table"
import { PanelBuilder as GraphBuilder } from "@grafana/grafana-foundation-sdk/timeseries"
import { type PanelSpec, type ValueStyle, dashboardRows } from "./panels.ts"

const source = { type: "prometheus", uid: "${datasource}" }
const metric = /\b(?:(?:troupe|metallb|process|workqueue|controller_runtime)_\w+|ALERTS)/g

/** Limits each metric of a query to the selected cluster. The variable is empty if the series have no such label. */
const selectCluster = (expr: string): string =>
  expr.replaceAll(metric, (name) => `${name}{cluster="$cluster"}`).replaceAll("}{", ", ")

/** Builds the Grafana dashboard model. */
export function buildDashboard(): Dashboard {
  const nodes = buildVariable("node", "Node", selectCluster("troupe_speaker_info"))
  const builder = new DashboardBuilder("Troupe")
    .uid("troupe")
    .description("Problems, announced addresses, pool usage and BGP sessions")
    .tags(["kubernetes", "load balancer"])
    .refresh("30s")
    .tooltip(DashboardCursorSync.Crosshair)
    .time({ from: "now-6h", to: "now" })
    .withVariable(new DatasourceVariableBuilder("datasource").label("Data source").type("prometheus"))
    .withVariable(buildVariable("cluster", "Cluster", "troupe_actors"))
    .withVariable(
      nodes.multi(true).includeAll(true).allValue(".*").current({ selected: true, text: "All", value: "$__all" }),
    )
  let id = 0
  for (const { title, panels, isCollapsed = false } of dashboardRows) {
    const row = new RowBuilder(title).id(++id).collapsed(isCollapsed)
    if (isCollapsed) for (const panel of panels) row.withPanel(buildPanel(panel).id(++id))
    builder.withRow(row)
    if (!isCollapsed) for (const panel of panels) builder.withPanel(buildPanel(panel).id(++id))
  }
  return builder.build()
}

const buildVariable = (label: string, title: string, series: string) =>
  new QueryVariableBuilder(label)
    .label(title)
    .datasource(source)
    .query(`label_values(${series}, ${label})`)
    .refresh(VariableRefresh.OnTimeRangeChanged)
    .sort(VariableSort.AlphabeticalAsc)

const refId = (index: number) => String.fromCodePoint(65 + index)

function buildPanel(spec: PanelSpec) {
  const { title, description, shows, unit = "short", width = shows === "stat" ? 3 : 12 } = spec
  const panel = builders[shows](spec)
    .title(title)
    .description(description)
    .datasource(source)
    .span(width)
    .height(shows === "stat" ? 3 : 8)
    .unit(unit)
    .thresholds(buildThresholds(spec))
    .mappings(buildMappings(spec))
  if (spec.emptyText !== undefined) panel.noValue(spec.emptyText)
  for (const [i, { expr, legend }] of spec.queries.entries()) {
    const query = new DataqueryBuilder().refId(refId(i)).expr(selectCluster(expr)).datasource(source)
    if (shows === "table") query.format(PromQueryFormat.Table)
    else query.legendFormat(legend)
    panel.withTarget(shows === "graph" || shows === "events" ? query.range() : query.instant())
  }
  return panel
}

const latest = () => new common.ReduceDataOptionsBuilder().calcs(["lastNotNull"])

const builders = {
  stat: () =>
    new StatBuilder()
      .reduceOptions(latest())
      .textMode(common.BigValueTextMode.Value)
      .graphMode(common.BigValueGraphMode.None)
      .colorMode(common.BigValueColorMode.Value)
      .text(new common.VizTextDisplayOptionsBuilder().valueSize(28))
      .noValue("–"),
  gauges: () =>
    new GaugesBuilder()
      .reduceOptions(latest())
      .orientation(common.VizOrientation.Horizontal)
      .displayMode(common.BarGaugeDisplayMode.Basic)
      .namePlacement(common.BarGaugeNamePlacement.Top)
      .sizing(common.BarGaugeSizing.Manual)
      .minVizHeight(40)
      .maxVizHeight(48)
      .text(new common.VizTextDisplayOptionsBuilder().titleSize(14).valueSize(16))
      // Without this, Grafana omits the name of a single pool.
      .displayName("${__field.labels.pool}")
      .decimals(0)
      .min(0)
      .max(100),
  table: buildTable,
  graph: () => buildGraph("max", "Max"),
  events: () =>
    buildGraph("sum", "Total")
      .drawStyle(common.GraphDrawStyle.Bars)
      .showPoints(common.VisibilityMode.Never)
      .fillOpacity(80)
      .stacking(new common.StackingConfigBuilder().mode(common.StackingMode.Normal))
      .interval("1m")
      .maxDataPoints(200)
      .decimals(0)
      .axisSoftMax(4),
} as const

/** The legend is a sorted table, so that the node that stands out of 50 comes first. */
const buildGraph = (calculation: string, title: string) =>
  new GraphBuilder()
    .min(0)
    .colorScheme(new FieldColorBuilder().mode(FieldColorModeId.PaletteClassic))
    .legend(
      new common.VizLegendOptionsBuilder()
        .showLegend(true)
        .displayMode(common.LegendDisplayMode.Table)
        .placement(common.LegendPlacement.Right)
        .calcs([calculation])
        .sortBy(title)
        .sortDesc(true),
    )

function buildTable({ queries, columns = [] }: PanelSpec) {
  const valueField = (index: number) => (queries.length === 1 ? "Value" : `Value #${refId(index)}`)
  const fields = columns.map(
    ({ title, label }) => label ?? valueField(queries.findIndex(({ legend }) => legend === title)),
  )

  const table = new TableBuilder()
    .filterable(true)
    .sortBy(
      columns.slice(0, 1).map(({ title }) => new common.TableSortByFieldStateBuilder().displayName(title).desc(false)),
    )
    .withTransformation({ id: "filterFieldsByName", options: { include: { names: fields } } })
    .withTransformation({ id: "merge", options: {} })
    .withTransformation({
      id: "organize",
      options: {
        indexByName: Object.fromEntries(fields.map((field, i) => [field, i])),
        renameByName: Object.fromEntries(fields.map((field, i) => [field, columns[i]?.title])),
      },
    })

  for (const column of columns) {
    // The panel's text for "no series" would otherwise fill the empty cells, too.
    const overrides: { id: string; value: unknown }[] = [{ id: "noValue", value: "–" }]
    if (column.widthPixels !== undefined) overrides.push({ id: "custom.width", value: column.widthPixels })
    if (column.states !== undefined)
      overrides.push(
        { id: "mappings", value: buildMappings(column) },
        { id: "custom.cellOptions", value: { type: "color-text" } },
        { id: "custom.align", value: "left" },
      )
    table.overrideByName(column.title, overrides)
  }
  return table
}

function buildMappings({ states }: ValueStyle): ValueMapping[] {
  if (states === undefined) return []
  const entries = Object.entries(states).map(
    ([value, [text, color]], index) => [value, { text, color, index }] as const,
  )
  return [{ type: MappingType.ValueToText, options: Object.fromEntries(entries) }]
}

/** Every panel needs thresholds. Grafana's default shows each value from 80 in red, and a missing value in green. */
const buildThresholds = ({ colors = [] }: ValueStyle) =>
  new ThresholdsConfigBuilder()
    .mode(ThresholdsMode.Absolute)
    .steps([{ value: null, color: "text" }, ...colors.map(([value, color]) => ({ value, color }))])
