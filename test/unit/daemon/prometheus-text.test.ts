import test from "ava"
import type { MetricsExporter } from "../../../daemon/metrics/exporter.ts"
import { scrape } from "../../../daemon/metrics/prometheus-text.ts"

const linesOf = async (collect: (exporter: MetricsExporter) => void) =>
  (await scrape(collect)).split("\n").filter((line) => line.includes("demo"))

test("label values and help texts are escaped", async (t) => {
  const text = 'a "b" \\ c\nd'
  t.deepEqual(await linesOf((to) => to.gauge("demo", text, ["peer", "vrf"], [[[text], Number.POSITIVE_INFINITY]])), [
    '# HELP demo a "b" \\\\ c\\nd',
    "# TYPE demo gauge",
    'demo{peer="a \\"b\\" \\\\ c\\nd",vrf=""} +Inf',
  ])
})

test("no series appears twice", async (t) => {
  const twice = [
    [["a"], 2],
    [["a"], 3],
  ] as const
  t.deepEqual((await linesOf((to) => to.counter("demo", "", ["peer"], twice))).slice(2), ['demo{peer="a"} 5'])
  t.deepEqual((await linesOf((to) => to.gauge("demo", "", ["peer"], twice))).slice(2), ['demo{peer="a"} 3'])
})

test("the buckets of a histogram are cumulative", async (t) => {
  const histogram = { bounds: [0.5], counts: [2, 1], sum: 4 }
  t.deepEqual((await linesOf((to) => to.histogram("demo", "", ["verb"], [[["get"], histogram]]))).slice(1), [
    "# TYPE demo histogram",
    'demo_bucket{verb="get",le="0.5"} 2',
    'demo_bucket{verb="get",le="+Inf"} 3',
    'demo_sum{verb="get"} 4',
    'demo_count{verb="get"} 3',
  ])
})

test("a large scrape lets other work run between its slices, and loses no series", async (t) => {
  const samples = Array.from({ length: 25_000 }, (_, i) => [[`ip-${i}`], i] as const)
  let turns = 0
  let next = setImmediate(function count() {
    turns++
    next = setImmediate(count)
  })
  const lines = await linesOf((to) => to.gauge("demo", "help", ["ip"], samples))
  clearImmediate(next)
  t.true(turns >= 25, `the event loop ran ${turns} times`)
  t.is(
    lines.join("\n"),
    ["# HELP demo help", "# TYPE demo gauge", ...samples.map(([[ip], i]) => `demo{ip="${ip}"} ${i}`)].join("\n"),
  )
})
