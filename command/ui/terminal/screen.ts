import { splitService } from "../model/parts.ts"
import { styleText } from "node:util"
import { wrapText } from "../../../common/plain-text.ts"
import { type ColumnLayout, formatTable, truncateLine } from "../../admin/table.ts"
import type { ServiceModel, Severity, TimelineEvent, ViewModel } from "../model/view-model.ts"
import { formatServiceAge, formatAnnouncers, getServiceStatus } from "./service-text.ts"
import { matchesFilter, type ViewState } from "./view-state.ts"

/** Everything that the `troupe top` screen can show. The optional fields are set only by `troupe lab`. */
export interface ScreenContent {
  /** The state of the cluster. Undefined until the cluster has been read. */
  readonly model: ViewModel | undefined
  /** The recent events, oldest first. */
  readonly events: readonly TimelineEvent[]
  /** The result of the lab client's last HTTP request to each Service address. */
  readonly client?: ReadonlyMap<string, ClientResult>
  /** The routes of the lab's router, each as a prefix and its next hops. */
  readonly routes?: readonly (readonly [prefix: string, via: string])[]
  /** Lines of text that are shown above the footer, even while the help screen is open. */
  readonly banner?: readonly string[]
  /** Additional lines of text at the end of the help screen. */
  readonly hints?: readonly string[]
  readonly keys?: readonly (readonly [key: string, label: string])[]
}

interface ClientResult {
  readonly text: string
  readonly ok: boolean
}

/** The size of the terminal in characters. */
export interface TerminalSize {
  readonly rows: number
  readonly columns: number
}

/** The rendered lines of the screen, and the scroll position, clamped to the length of the list. */
interface Frame {
  readonly lines: readonly string[]
  readonly from: number
}

const colors = { good: "green", warn: "yellow", bad: "red" } as const
const paint = (severity: Severity, text: string) => (severity === "plain" ? text : styleText(colors[severity], text))
const dim = (text: string) => styleText("dim", text)

/** Renders the screen, exactly as high and at most as wide as the terminal. */
export function renderScreen(content: ScreenContent, state: ViewState, size: TerminalSize): Frame {
  const { banner = [] } = content
  const head = [...renderHeader(content, size.columns), ""]
  const foot = [...banner.map((line) => truncateLine(line, size.columns)), renderFooter(content, state, size.columns)]
  const rows = Math.max(0, size.rows - head.length - foot.length - (banner.length > 0 ? 1 : 0))
  const { lines, from } = renderBody(content, state, { ...size, rows })
  const padded = Array.from({ length: size.rows - head.length - foot.length }, (_, i) => (i < rows && lines[i]) || "")
  return { lines: [...head, ...padded, ...foot].slice(0, size.rows), from }
}

function renderBody(content: ScreenContent, state: ViewState, size: TerminalSize): Frame {
  const { model } = content
  if (state.isHelpShown)
    return { lines: renderHelp(content).map((line) => truncateLine(line, size.columns)), from: state.from }
  if (model === undefined) return { lines: [dim("Reading the cluster …")], from: 0 }
  const problems = renderProblems(model, state, size.columns)
  if (!state.isProblemsOnly) return renderOverview(content, model, problems, state, size)
  const { visible, from, position } = scroll(problems, state.from, size.rows - 1)
  return { lines: [dim(`PROBLEMS${position}`), ...(problems.length === 0 ? ["None found."] : visible)], from }
}

function renderHeader({ model, client }: ScreenContent, width: number): readonly string[] {
  if (model === undefined) return [styleText("bold", "troupe top"), ""]
  const { headline, severity, scope, counts, staleSinceMs } = model.health
  const titleWidth = Math.max(0, width - headline.length - 2)
  const title = truncateLine(`troupe top  ${model.cluster}`, titleWidth).padEnd(titleWidth)
  const fitting = counts.filter(
    (_, i) =>
      counts
        .slice(0, i + 1)
        .map(({ text }) => text)
        .join("   ").length <= width,
  )
  return [
    styleText("bold", `${title}  ${paint(severity, headline)}`),
    fitting.map((item) => paint(item.severity, item.text)).join("   "),
    // The scope says that traffic was not tested, which the lab's client does.
    ...(client === undefined || staleSinceMs !== undefined ? [dim(truncateLine(scope, width))] : []),
  ]
}

/**
 * Renders the problems, followed by notes on drained and excluded nodes. Problems are wrapped and not truncated, since
 * the end of a message often names the cause.
 */
function renderProblems({ health, nodes }: ViewModel, state: ViewState, width: number): readonly string[] {
  const idle = Map.groupBy(
    nodes.filter(({ problem }) => problem !== undefined),
    ({ problem }) => problem,
  )
  const notes = [...idle].map(([reason, all]) => ({
    severity: "plain" as const,
    text: `Not announcing from ${all.map(({ name }) => name).join(", ")}: ${reason}`,
  }))
  const markers = { bad: "! ", warn: "? ", good: "- ", plain: "- " }
  return [...health.problems, ...notes]
    .filter(({ text }) => matchesFilter(state, text))
    .flatMap(({ text, severity }) =>
      wrapText(text, width, markers[severity], "  ").map((line) => paint(severity, truncateLine(line, width))),
    )
}

/** Renders the overview. Problems take at most half of the rows, routes a fifth, events at least a tenth, and Services the rest. */
function renderOverview(
  content: ScreenContent,
  model: ViewModel,
  problems: readonly string[],
  state: ViewState,
  { rows, columns }: TerminalSize,
): Frame {
  const limit = Math.max(2, Math.floor(rows / 2))
  const first =
    problems.length > limit ? [...problems.slice(0, limit - 1), dim("  Press p for all problems.")] : problems
  const above = first.length === 0 ? [] : [...first, ""]
  const below = renderRoutes(content, state, { columns, rows: Math.max(2, Math.floor(rows / 5)) })
  const events = content.events.filter(({ text, details = [] }) =>
    [text, ...details].some((item) => matchesFilter(state, item)),
  )
  const reserved = events.length === 0 ? 0 : 1 + Math.min(events.length, Math.ceil(rows / 10))
  const table = renderServiceTable(content, model, state, {
    columns,
    rows: rows - above.length - below.length - reserved,
  })
  const lines = [...above, ...table.lines, ...below, ""]
  const newest = events.slice(Math.max(0, events.length - (rows - lines.length)))
  return { lines: [...lines, ...newest.map((event) => renderEvent(event, columns))], from: table.from }
}

function renderRoutes({ routes = [] }: ScreenContent, state: ViewState, size: TerminalSize): readonly string[] {
  const found = routes.filter((route) => matchesFilter(state, route.join(" ")))
  if (found.length === 0) return []
  const title = found.length > size.rows ? `ROUTE (${size.rows} of ${found.length})` : "ROUTE"
  const [head = "", ...lines] = formatTable([[title, "NEXT HOPS AT THE ROUTER"], ...found.slice(0, size.rows)], {
    width: size.columns,
    columns: [{}, { minWidth: 0 }],
  }).split("\n")
  return ["", dim(head), ...lines]
}

function renderEvent({ atMs, severity, text, reason }: TimelineEvent, width: number): string {
  const time = `${new Date(atMs).toTimeString().slice(0, 8)}  `
  return (
    dim(time) +
    paint(
      severity === "good" ? "plain" : severity,
      truncateLine(reason === undefined ? text : `${text}: ${reason}`, width - time.length),
    )
  )
}

const isFaulty = ({ problem, fault }: ServiceModel): boolean => (problem ?? fault) !== undefined

/** Renders one row for each address. Services with a problem come first. */
function renderServiceTable(
  { client }: ScreenContent,
  { services, atMs }: ViewModel,
  state: ViewState,
  size: TerminalSize,
): Frame {
  const all = services
    .filter(({ key, addresses, layer2, bgp, pool }) =>
      matchesFilter(state, [key, ...addresses, ...layer2, ...bgp, pool].join(" ")),
    )
    .sort((a, b) => Number(isFaulty(b)) - Number(isFaulty(a)))
    .flatMap(splitService)
    .flatMap((service) =>
      (service.addresses.length === 0 ? ["<pending>"] : service.addresses).map((ip) => ({ service, ip })),
    )
  if (all.length === 0)
    return {
      lines: [dim(services.length === 0 ? "No LoadBalancer Services to show." : "No Service matches.")],
      from: 0,
    }

  const { visible, from, position } = scroll(all, state.from, Math.max(2, size.rows - 1))
  const columns = listServiceColumns(client, position, atMs)
  const cells = visible.map(({ service, ip }) => columns.map(({ cell }) => cell(service, ip) || "-"))
  const titles = columns.map(({ title }) => title)
  const [head = "", ...lines] = formatTable([titles, ...cells], { width: size.columns, columns }).split("\n")

  const painted = visible.map(({ service, ip }, i) =>
    paint(
      service.problem !== undefined || client?.get(ip)?.ok === false ? "bad" : (service.fault?.severity ?? "plain"),
      lines[i] ?? "",
    ),
  )
  return { lines: [dim(head), ...painted], from }
}

interface ServiceColumn extends ColumnLayout {
  readonly title: string
  readonly cell: (service: ServiceModel, ip: string) => string | undefined
}

function listServiceColumns(client: ScreenContent["client"], position: string, atMs: number): readonly ServiceColumn[] {
  return [
    {
      title: "NAMESPACE",
      minWidth: 10,
      hasNames: true,
      isOptional: client !== undefined,
      cell: ({ key }) => key.split("/").at(-2) ?? "-",
    },
    { title: `NAME${position}`, minWidth: 22, hasNames: true, cell: ({ key }) => key.split("/").at(-1) },
    { title: "ADDRESS", cell: (_, ip) => ip },
    {
      title: "VIA",
      minWidth: 11,
      hasNames: true,
      cell: (service) =>
        service.fault?.severity === "bad"
          ? "Broken"
          : getServiceStatus(service) === "Announced"
            ? formatAnnouncers(service)
            : getServiceStatus(service),
    },
    ...(client === undefined
      ? []
      : [{ title: "CLIENT", minWidth: 28, cell: (_: unknown, ip: string) => client.get(ip)?.text }]),
    { title: "PORTS", minWidth: 7, isOptional: true, cell: ({ ports }) => ports?.join().replaceAll("/TCP", "") },
    { title: "AGE", isOptional: true, cell: (service) => formatServiceAge(service, atMs) },
    { title: "POOL", isOptional: true, cell: ({ pool }) => pool },
  ]
}

function scroll<T>(all: readonly T[], wanted: number, count: number) {
  const from = Math.max(0, Math.min(wanted, all.length - count))
  const position = all.length > count ? ` (${from + 1}-${from + count}/${all.length})` : ""
  return { visible: all.slice(from, from + count), from, position }
}

function renderFooter({ keys = [] }: ScreenContent, state: ViewState, width: number): string {
  if (state.isTyping) return truncateLine(`filter: ${state.filter}▏  Enter: keep filter  Esc: clear filter`, width)
  const optional = [
    ...keys.map((key) => key.join(" ")),
    "↑↓ scroll",
    state.isProblemsOnly ? "p overview" : "p problems",
  ]
  const line = () =>
    [...optional, state.filter === "" ? "/ filter" : `/ filter: ${state.filter}`, "? help", "q quit"].join("  ")
  while (optional.length > 0 && line().length > width) optional.pop()
  return dim(truncateLine(line(), width))
}

const renderHelp = ({ hints = [] }: ScreenContent): readonly string[] => [
  "Press / to filter by Service, address, node or pool. Esc clears the filter.",
  "Press p to show all problems.",
  'Failed checks are marked with "!", and incomplete checks with "?".',
  "Press ↑ or ↓ to scroll. Page Up and Page Down scroll faster.",
  ...hints,
]
