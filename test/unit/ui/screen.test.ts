import { stripVTControlCharacters } from "node:util"
import test from "ava"
import type { Picture, SeenService } from "../../../ui/model/picture.ts"
import { everything, type Looking, press } from "../../../ui/terminal/looking.ts"
import { screen, type Shown, withinList } from "../../../ui/terminal/screen.ts"
import { keysIn } from "../../../ui/terminal/terminal.ts"

const service = (name: string, over: Partial<SeenService> = {}): SeenService => ({
  key: `default/${name}`,
  addresses: ["192.0.2.1"],
  layer2: ["node-1"],
  bgp: [],
  ...over,
})
const picture = (services: readonly SeenService[], over: Partial<Picture> = {}): Picture => ({
  cluster: "production",
  atMs: 0,
  nodes: ["node-1", "node-2", "node-3"].map((name) => ({ name, addresses: [], speaker: "ready" })),
  services,
  pools: [],
  routers: [],
  sessions: [],
  unread: [],
  ...over,
})
const happened = Array.from({ length: 40 }, (_, i) => ({
  atMs: i * 1000,
  by: "node-1",
  text: `event ${i}, told at such length that no terminal of eighty columns has room for all of it`,
}))
const usual = { rows: 24, columns: 80 }
const drawn = (shown: Partial<Shown>, looking: Looking = everything, size = usual): readonly string[] =>
  screen({ picture: picture([service("web")]), happened, ...shown }, looking, size).map(stripVTControlCharacters)
const after = (...keys: readonly string[]) =>
  keys.reduce((looking: Looking, key) => press(looking, key) ?? looking, everything)

test("what others wrote stays in its place: it neither moves the cursor nor begins a line", (t) => {
  const wrong = service("web", { layer2: ["\x1b[2Jnode-1"], problem: "no address:\nthe pool\tis full" })
  const lines = screen(
    { picture: picture([wrong], { unread: ["services:\nforbidden"], cluster: "\x1b]0;x\x07prod" }), happened },
    everything,
    usual,
  ).map(stripColours)
  t.is(lines.length, usual.rows)
  t.deepEqual(
    lines.filter((line) => /\p{Cc}/u.test(line)),
    [],
  )
})

/** Colours alone: anything else is left in. */
const stripColours = (line: string): string => line.replaceAll(/\p{Cc}\[\d+m/gu, "")

test("at the end of the list nothing scrolls on: one key leads back", (t) => {
  const many = picture(Array.from({ length: 60 }, (_, i) => service(`web-${i + 10}`)))
  const first = (looking: Looking) => drawn({ picture: many }, looking).find((line) => line.startsWith("web-"))
  const end = after(...Array.from({ length: 30 }, () => "page-down"))
  const within = withinList({ picture: many, happened }, end, usual)
  t.is(first(within), first(end))
  t.not(first(press(within, "up") ?? within), first(end))
  t.is(withinList({ picture: picture([service("web")]), happened }, end, usual).from, 0)
})

test("it fills the terminal and no more, whatever there is to see", (t) => {
  const many = Array.from({ length: 500 }, (_, i) =>
    service(`a-service-with-quite-a-long-name-${i}`, {
      addresses: ["2001:db8:1234:5678:9abc:def0:1234:5678", "192.0.2.1"],
      layer2: ["worker-17.rack-3.example.com"],
      bgp: ["node-1", "node-2"],
      problem: "its session is down, and the reason is long",
    }),
  )
  const nodes = Array.from({ length: 200 }, (_, i) => ({
    name: `worker-${i}.example.com`,
    addresses: [],
    speaker: i % 7 === 0 ? ("not-ready" as const) : ("ready" as const),
  }))
  const sizes = [usual, { rows: 60, columns: 200 }, { rows: 12, columns: 40 }]
  const pictures = [undefined, picture([]), picture(many, { nodes, unread: ["cannot list pods: forbidden"] })]
  for (const size of sizes)
    for (const one of pictures)
      for (const looking of [everything, after("?"), after("page-down", "down"), after("/", "w", "e", "b")]) {
        const lines = drawn({ picture: one }, looking, size)
        t.is(lines.length, size.rows)
        t.deepEqual(
          lines.filter((line) => line.length > size.columns),
          [],
        )
      }
})

test("the newest event is the last line, with its time; no word is cut in two", (t) => {
  const lines = drawn({})
  const events = lines.filter((line) => /event \d/.test(line))
  t.true(events.length >= 10)
  t.regex(events.at(-1) ?? "", /^\d\d:\d\d:\d\d {2}node-1 {2}event 39, told at such length .*[a-z]…$/)
  const text =
    events
      .at(-1)
      ?.replace(/^.*?event/, "event")
      .slice(0, -1) ?? ""
  t.true(happened.at(-1)?.text.startsWith(`${text} `))
})

test("who answers, what is wrong, and a filter", (t) => {
  const services = [service("web"), service("shop", { layer2: [], problem: "no node announces it" })]
  const shown = { picture: picture(services), happened: [] }
  t.regex(drawn(shown)[0] ?? "", /^troupe top {2}production +2 Services, 1 without traffic$/)
  t.true(drawn(shown).some((line) => /^web +192\.0\.2\.1 +node-1 /.test(line)))
  t.true(drawn(shown).some((line) => /^shop +192\.0\.2\.1 .*no node announces it$/.test(line)))
  const names = (looking: Looking) => drawn(shown, looking).flatMap((line) => /^(web|shop) /.exec(line)?.[1] ?? [])
  t.deepEqual(names(after("p")), ["shop"])
  t.deepEqual(names(after("/", "W", "e")), ["web"])
  t.deepEqual(names(after("/", "p", "enter")), ["shop"], "a key that is typed is no command")
  t.deepEqual(names(after("/", "p", "escape")), ["web", "shop"])
})

test("one can scroll to the last Service, and no further", (t) => {
  const services = Array.from({ length: 100 }, (_, i) => service(`web-${i}`))
  const shown = { picture: picture(services) }
  t.true(drawn(shown)[3]?.startsWith("SERVICE 1-"))
  const end = drawn(shown, { ...everything, from: 10_000 })
  t.regex(end[3] ?? "", /^SERVICE \d+-100 OF 100 /)
  t.true(end.some((line) => line.startsWith("web-99 ")))
})

test("what tenants write cannot act on the terminal", (t) => {
  const problem = "\x1b[2Jgone"
  const lines = screen({ picture: picture([service("web", { problem })]), happened: [] }, everything, usual)
  t.false(lines.join("").includes("\x1b[2J"))
})

test("keys that arrive together all count; those that send a sequence have a name", (t) => {
  t.deepEqual(keysIn("ks?"), ["k", "s", "?"])
  t.deepEqual(keysIn("\x1b[Aq\x1b[6~\x1b"), ["up", "q", "page-down", "escape"])
  t.deepEqual(keysIn("\x1b[17~é\r"), ["é", "enter"])
})
