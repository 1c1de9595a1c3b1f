import { stripVTControlCharacters } from "node:util"
import { Readable } from "node:stream"
import test from "ava"
import type { HealthFinding } from "../../../../diagnosis/health-finding.ts"
import type { ViewModel, ServiceModel } from "../../../../command/ui/model/view-model.ts"
import { initialViewState, type ViewState, applyKey } from "../../../../command/ui/terminal/view-state.ts"
import { renderScreen, type ScreenContent } from "../../../../command/ui/terminal/screen.ts"
import { watchKeys } from "../../../../command/ui/terminal/terminal.ts"
import { toTimelineEvents } from "../../../../command/ui/model/events.ts"
import { assessHealth } from "../../../../command/ui/model/health.ts"
import { productionHistory, productionModel } from "../../../support/dashboard/production.ts"

const service = (name: string, over: Partial<ServiceModel> = {}): ServiceModel => ({
  key: `default/${name}`,
  addresses: ["192.0.2.1"],
  layer2: ["node-1"],
  bgp: [],
  ...over,
})
function model(
  services: readonly ServiceModel[],
  over: Partial<ViewModel> & { readErrors?: string[] } = {},
): ViewModel {
  const nodes = ["node-1", "node-2", "node-3"].map((name) => ({ name, addresses: [], speaker: "ready" as const }))
  const parts = { cluster: "production", atMs: 0, nodes, services, pools: [], routers: [], sessions: [], ...over }
  const findings = [
    ...services.flatMap(({ key, problem }): HealthFinding[] =>
      problem === undefined ? [] : [{ kind: "service-broken", result: "failed", message: `${key}: ${problem}` }],
    ),
    ...(over.readErrors ?? []).map((message): HealthFinding => ({ kind: "unchecked", result: "unknown", message })),
  ]
  return { ...parts, health: assessHealth(parts, findings) }
}
const screen = (...args: Parameters<typeof renderScreen>) => renderScreen(...args).lines
const events = Array.from({ length: 40 }, (_, i) => ({
  atMs: i * 1000,
  severity: "plain" as const,
  text: `event ${i}, described at such length that no terminal of eighty columns has room for all of it`,
}))
const usual = { rows: 24, columns: 80 }
const drawn = (shown: Partial<ScreenContent>, state: ViewState = initialViewState, size = usual): readonly string[] =>
  screen({ model: model([service("web")]), events, ...shown }, state, size).map(stripVTControlCharacters)
const after = (...keys: readonly string[]) =>
  keys.reduce((state: ViewState, key) => applyKey(state, key) ?? state, initialViewState)

test("untrusted text cannot move the cursor or add lines", (t) => {
  const wrong = service("web", { layer2: ["\x1b[2Jnode-1"], problem: "no address:\nthe pool\tis full" })
  const lines = screen(
    { model: model([wrong], { readErrors: ["services:\nforbidden"], cluster: "\x1b]0;x\x07prod" }), events },
    initialViewState,
    usual,
  ).map(stripColors)
  t.is(lines.length, usual.rows)
  t.deepEqual(
    lines.filter((line) => /\p{Cc}/u.test(line)),
    [],
  )
})

/** Strips only color sequences, so that any other control character remains. */
const stripColors = (line: string): string => line.replaceAll(/\p{Cc}\[\d+m/gu, "")

test("scrolling stops at the end of the list, and one key moves back", (t) => {
  const many = model(Array.from({ length: 60 }, (_, i) => service(`web-${i + 10}`)))
  const first = (state: ViewState) => drawn({ model: many }, state).find((line) => line.includes("web-"))
  const end = after(...Array.from({ length: 30 }, () => "page-down"))
  const within = { ...end, from: renderScreen({ model: many, events }, end, usual).from }
  t.is(first(within), first(end))
  t.not(first(applyKey(within, "up") ?? within), first(end))
  t.is(renderScreen({ model: model([service("web")]), events }, end, usual).from, 0)
})

test("the screen fits the terminal with any content", (t) => {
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
  const models = [undefined, model([]), model(many, { nodes, readErrors: ["cannot list pods: forbidden"] })]
  for (const size of sizes)
    for (const one of models)
      for (const state of [initialViewState, after("?"), after("page-down", "down"), after("/", "w", "e", "b")]) {
        const lines = drawn({ model: one }, state, size)
        t.is(lines.length, size.rows)
        t.deepEqual(
          lines.filter((line) => line.length > size.columns),
          [],
        )
      }
})

test("the newest event is the last line, with its time; no word is cut in two", (t) => {
  const lines = drawn({})
  const shown = lines.filter((line) => /event \d/.test(line))
  t.true(shown.length >= 10)
  const [, text] = /^\d\d:\d\d:\d\d {2}(event 39, described at such length .*[a-z])…$/.exec(shown.at(-1) ?? "") ?? []
  t.true(events.at(-1)?.text.startsWith(`${text} `))
})

test("announcing nodes and problems are shown and can be filtered", (t) => {
  const services = [service("web"), service("shop", { layer2: [], problem: "no node announces it" })]
  const shown = { model: model(services), events: [] }
  t.regex(drawn(shown)[0] ?? "", /^troupe top {2}production +1 problem$/)
  t.true(drawn(shown).some((line) => /^default +web +192\.0\.2\.1 +node-1 /.test(line)))
  t.true(drawn(shown).some((line) => /^! default\/shop: no node announces it$/.test(line)))
  const names = (state: ViewState) =>
    drawn(shown, state).flatMap((line) => /^default +(web|shop) /.exec(line)?.[1] ?? [])
  t.deepEqual(drawn(shown, after("p")).slice(4, 7), ["PROBLEMS", "! default/shop: no node announces it", ""])
  t.deepEqual(names(after("/", "W", "e")), ["web"])
  t.deepEqual(names(after("/", "p", "enter")), ["shop"], "a key that is typed is no command")
  t.deepEqual(names(after("/", "p", "escape")), ["shop", "web"])
})

test("scrolling ends at the last Service", (t) => {
  const services = Array.from({ length: 100 }, (_, i) => service(`web-${i}`))
  const shown = { model: model(services) }
  t.true(drawn(shown)[4]?.includes("NAME (1-"))
  const end = drawn(shown, { ...initialViewState, from: 10_000 })
  t.regex(end[4] ?? "", /NAME \(\d+-100\/100\) /)
  t.true(end.some((line) => line.includes("web-99 ")))
})

test("tenant-supplied text cannot control the terminal", (t) => {
  const problem = "\x1b[2Jgone"
  const lines = screen({ model: model([service("web", { problem })]), events: [] }, initialViewState, usual)
  t.false(lines.join("").includes("\x1b[2J"))
})

test("keys that arrive in one chunk are all handled, and escape sequences are named", async (t) => {
  const press = (chunks: readonly string[], count: number) =>
    new Promise<string[]>((resolve) => {
      const keys: string[] = []
      watchKeys(Readable.from(chunks), (key) => keys.push(key) === count && resolve(keys))
    })
  t.deepEqual(await press(["kS?"], 3), ["k", "S", "?"])
  t.deepEqual(await press(["\x1b[Aq\x1b[6~\x1b"], 4), ["up", "q", "page-down", "escape"])
  t.deepEqual(await press(["\x1b[17~é\r\x01\x7f\x03"], 4), ["é", "enter", "backspace", "interrupt"])
  t.deepEqual(await press(["\x1b[", "B"], 1), ["down"], "a slow connection can split a sequence")
})

test("with 150 Services at 80 columns, problems come first and whole, and a failover is one line", (t) => {
  const production = productionModel()
  const text = drawn({ model: production, events: toTimelineEvents(productionHistory) })
    .join(" ")
    .replaceAll(/ +/g, " ")
  const [above = "", below = ""] = text.split(/NAMESPACE NAME \S+ ADDRESS VIA PORTS AGE/)
  t.regex(above, /3 problems 147\/150 Services announced 11\/12 speakers ready 19\/24 BGP sessions up/)
  for (const problem of production.health.problems) t.true(above.includes(problem.text), problem.text)
  t.deepEqual(below.match(/\d+ addresses failed over/g), ["9 addresses failed over"])
})

test("long names stay distinct, whether they differ at the beginning or the end", (t) => {
  const long = "kafka-broker-external-listener-of-the-payments-cluster"
  const services = [`${long}-1`, `${long}-2`, `a-${long}`, `b-${long}`].map((name) => service(name))
  const rows = drawn({ model: model(services), events: [] }).filter((line) => line.includes("…"))
  t.is(new Set(rows).size, 4)
})

test("data that cannot be read is never reported as free of problems", (t) => {
  t.regex(drawn({})[0] ?? "", /No problems found$/)
  t.regex(drawn({})[2] ?? "", /Traffic was not tested: run troupe diagnose\.$/)
  t.regex(drawn({ model: model([service("web")], { readErrors: ["pods: forbidden"] }) })[0] ?? "", /Not fully checked$/)
})

test("the lab does not call traffic untested above its client's requests", (t) => {
  t.notRegex(drawn({ client: new Map() }).join("\n"), /not tested/)
})

test("the lab's banner is whole at 80 columns, also in the help", (t) => {
  const banner = ["Web page: http://127.0.0.1:39437/#token=0123456789abcdef"]
  for (const state of [initialViewState, after("?")]) t.is(drawn({ banner }, state).at(-2), banner[0])
})

test("many routes leave room for the Services and the events, and the filter finds a route", (t) => {
  const addresses = Array.from({ length: 70 }, (_, i) => `198.51.100.${i + 1}`)
  const shown = {
    model: model(addresses.map((ip, i) => service(`web-${i}`, { addresses: [ip] }))),
    routes: addresses.map((ip) => [`${ip}/32`, "node-1, node-2"] as const),
  }
  const lines = drawn(shown, initialViewState, { rows: 40, columns: 80 })
  t.true(lines.filter((line) => line.includes("web-")).length >= 15, lines.join("\n"))
  t.regex(lines.join("\n"), /ROUTE \(\d of 70\)[^]*event 39/)
  t.regex(drawn(shown, after("/", ..."100.70".split(""))).join("\n"), /ROUTE +NEXT.*\n198.51.100.70\/32/)
})
