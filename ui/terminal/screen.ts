import { styleText } from "node:util"
import type { Picture, SeenNode } from "../model/picture.ts"
import { columns, type Cell, cut } from "./columns.ts"
import { matches, type Looking } from "./looking.ts"

/** All that there is to see. */
export interface Shown {
  /** Undefined: the API server has not told everything yet. */
  readonly picture: Picture | undefined
  /** The oldest first. */
  readonly happened: readonly Happened[]
  /** What a client gets from each address. Absent: there is no client to look with. */
  readonly client?: ReadonlyMap<string, ClientAnswer>
  /** Tables below the Services, a header and its rows each. */
  readonly tables?: readonly (readonly (readonly string[])[])[]
  readonly banner?: readonly string[]
  /** Lines below the keys in the help. */
  readonly hints?: readonly string[]
  /** Keys besides those of every screen, and what they do. */
  readonly keys?: readonly (readonly [key: string, does: string])[]
}

export interface ClientAnswer {
  readonly text: string
  readonly ok: boolean
  /** The node that it has heard by ARP or NDP. */
  readonly heard?: string
}

export interface Happened {
  readonly atMs: number
  readonly by: string
  readonly text: string
}

export interface Size {
  readonly rows: number
  readonly columns: number
}

const dim = (text: string) => styleText("dim", text)
const bold = (text: string) => styleText("bold", text)
const red = (text: string) => styleText("red", text)

const headRows = 3
const footRows = 2

/** The list of Services is scrolled no further than to its end. Otherwise the key ↑ would seem to do nothing at first. */
export function withinList(shown: Shown, looking: Looking, size: Size): Looking {
  if (looking.from === 0 || shown.picture === undefined) return looking
  const count = servicesIn(shown, shown.picture, looking).length
  const room = roomForServices(shown, looking, size.rows - headRows - footRows)
  return { ...looking, from: Math.max(0, Math.min(looking.from, count - room)) }
}

/** The whole screen, exactly as high and at most as wide as the terminal. */
export function screen(shown: Shown, looking: Looking, size: Size): readonly string[] {
  const head = headOf(shown, size)
  const foot = ["", ...(shown.banner ?? []).map((line) => cut(line, size.columns)), footOf(shown, looking, size)]
  const room = size.rows - headRows - foot.length
  const body = looking.isHelpShown ? helpOf(shown, size) : bodyOf(shown, looking, { ...size, rows: room })
  const filled = [...body.slice(0, room), ...Array.from({ length: Math.max(0, room - body.length) }, () => "")]
  return [...head, ...filled, ...foot].slice(0, size.rows)
}

function headOf({ picture }: Shown, { columns: width }: Size): readonly string[] {
  if (picture === undefined) return [bold("troupe top"), "", ""]
  const { cluster, nodes, services, sessions, unread } = picture
  const wrong = services.filter(({ problem }) => problem !== undefined).length
  const up = sessions.filter((session) => session.up).length
  const all = [
    `${services.length} Services${wrong === 0 ? "" : `, ${wrong} without traffic`}`,
    ...(sessions.length === 0 ? [] : [`${up} of ${sessions.length} BGP sessions up`]),
  ].join(", ")
  const counts = cut(all, width)
  const title = cut(`troupe top  ${cluster}`, Math.max(0, width - counts.length - 2))
  const isFine = wrong === 0 && up === sessions.length
  const [first = "", second = ""] = unread
  const note = second === "" ? first : `${first} (and more)`
  return [
    bold(title) + " ".repeat(Math.max(0, width - title.length - counts.length)) + (isFine ? counts : red(counts)),
    nodeLine(nodes, width),
    note === "" ? "" : red(cut(note, width)),
  ]
}

/** Those with a fault first, then as many as fit. */
function nodeLine(nodes: readonly SeenNode[], width: number): string {
  const isFine = ({ speaker, fault }: SeenNode) => speaker === "ready" && fault === undefined
  const inOrder = nodes.toSorted((a, b) => Number(isFine(a)) - Number(isFine(b)))
  const parts: string[] = []
  let used = 0
  for (const [i, node] of inOrder.entries()) {
    const text = isFine(node) ? `● ${node.name}` : `○ ${node.name} (${wordsFor(node)})`
    const left = `and ${inOrder.length - i} more`
    if (used + text.length + 3 + (i === inOrder.length - 1 ? 0 : left.length) > width) {
      parts.push(dim(left))
      break
    }
    parts.push(isFine(node) ? text.replace("●", styleText("green", "●")) : red(text))
    used += text.length + 3
  }
  return parts.join("   ")
}

function wordsFor({ speaker, fault }: SeenNode): string {
  if (speaker === "none") return "no speaker"
  if (speaker === "silent") return "does not answer"
  if (speaker === "not-ready") return "its speaker is down"
  return fault?.startsWith("it is drained") === true ? "drained" : "announces nothing"
}

const leastHappened = 5

function bodyOf(shown: Shown, looking: Looking, size: Size): readonly string[] {
  const { picture, tables = [] } = shown
  if (picture === undefined) return [dim("asking the API server …")]
  const rows = servicesIn(shown, picture, looking)
  const below = tables.flatMap((table) => ["", ...columns(table.map(plainRow), size.columns)])
  const news = newsIn(shown, looking)
  const room = roomForServices(shown, looking, size.rows)
  const from = Math.max(0, Math.min(looking.from, rows.length - room))
  const visible = rows.slice(from, from + room)
  const header = headerOf(shown, from, rows.length, room)
  const services =
    rows.length === 0
      ? [dim(picture.services.length === 0 ? "no Service of type LoadBalancer" : "no Service matches")]
      : columns([header, ...visible], size.columns)
  const left = size.rows - services.length - below.length - 2
  return [...services, ...below, "", dim("WHAT HAPPENED"), ...newest(news, Math.max(1, left), size.columns)]
}

const newsIn = ({ happened }: Shown, looking: Looking): readonly Happened[] =>
  happened.filter(({ by, text }) => matches(looking, `${by} ${text}`))

/** How many rows of Services there is room for. A blank line, two headers, and what happened need their place, too. */
function roomForServices(shown: Shown, looking: Looking, rows: number): number {
  const below = (shown.tables ?? []).reduce((sum, table) => sum + 1 + table.length, 0)
  const news = newsIn(shown, looking).length
  return Math.max(3, rows - below - 3 - Math.min(leastHappened, Math.max(1, news)))
}

const plainRow = (texts: readonly string[], i: number): readonly Cell[] =>
  texts.map((text) => ({ text, ...(i === 0 && { style: dim }) }))

function headerOf({ client }: Shown, from: number, count: number, room: number): readonly Cell[] {
  const place = count > room ? ` ${from + 1}-${Math.min(count, from + room)} OF ${count}` : ""
  const names = [`SERVICE${place}`, "ADDRESS", "ANSWERS", "BY BGP", client === undefined ? "PROBLEM" : "A CLIENT GETS"]
  return names.map((text) => ({ text, style: dim }))
}

/** A row for each address. */
function servicesIn(shown: Shown, { services, nodes }: Picture, looking: Looking): readonly (readonly Cell[])[] {
  const ready = new Set(nodes.flatMap(({ name, speaker }) => (speaker === "ready" ? [name] : [])))
  return services.flatMap((service) => {
    const { key, addresses, layer2, problem } = service
    const bgp = service.bgp.filter((node) => ready.has(node))
    if (looking.onlyProblems && problem === undefined) return []
    const about = [key, ...addresses, ...layer2, ...bgp, service.pool ?? ""].join(" ")
    if (!matches(looking, about)) return []
    const name = key.replace(/^default\//, "")
    return (addresses.length === 0 ? [undefined] : addresses).map((ip): readonly Cell[] => [
      { text: name, ...(problem !== undefined && { style: red }) },
      { text: ip ?? "none" },
      { text: (ip !== undefined && shown.client?.get(ip)?.heard) || layer2.join(", ") || "-" },
      { text: bgp.length === 0 ? "-" : bgp.length === 1 ? (bgp[0] ?? "") : `${bgp.length} nodes` },
      lastCell(shown, ip, problem),
    ])
  })
}

function lastCell({ client }: Shown, ip: string | undefined, problem: string | undefined): Cell {
  const got = ip === undefined ? undefined : client?.get(ip)
  if (got !== undefined) return { text: got.text, ...(!got.ok && { style: red }) }
  return { text: problem ?? "", style: red }
}

function newest(happened: readonly Happened[], count: number, width: number): readonly string[] {
  const rows = happened
    .slice(-count)
    .map(({ atMs, by, text }): readonly Cell[] => [
      { text: new Date(atMs).toTimeString().slice(0, 8), style: dim },
      { text: by },
      { text },
    ])
  return rows.length === 0 ? [dim("nothing yet")] : columns(rows, width)
}

function footOf({ keys = [] }: Shown, looking: Looking, { columns: width }: Size): string {
  if (looking.isTyping) return cut(`filter: ${looking.filter}▏  Enter: keep  Esc: all`, width)
  const own = keys.map(([key, does]) => `${key} ${does}`)
  const always = [looking.filter === "" ? "/ filter" : `/ filter: ${looking.filter}`, "? help", "q quit"]
  const all = [...own, ...(own.length === 0 ? ["↑↓ scroll", "p problems"] : []), ...always]
  // The help has those for which there is no room.
  while (all.length > always.length && all.join("  ").length > width) all.splice(all.length - always.length - 1, 1)
  return dim(cut(all.join("  "), width))
}

const helpOf = ({ keys = [], hints = [] }: Shown, { columns: width }: Size): readonly string[] => [
  "",
  ...columns(
    [
      ...keys.map(([key, does]) => [{ text: key }, { text: does }]),
      [{ text: "/" }, { text: "only what has this text: Service, address, node or pool. Esc: all" }],
      [{ text: "p" }, { text: "only Services that clients do not reach, and back" }],
      [{ text: "↑ ↓" }, { text: "scroll; Page Up, Page Down" }],
      [{ text: "?" }, { text: "back" }],
      [{ text: "q" }, { text: "quit" }],
    ],
    width,
  ),
  "",
  ...hints.map((line) => cut(line, width)),
]
