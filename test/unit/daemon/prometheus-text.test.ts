import test from "ava"
import * as fc from "fast-check"
import Registry from "prom-client/lib/registry.js"
import type { MetricsExporter } from "../../../daemon/metrics/exporter.ts"
import { scrape } from "../../support/scrape.ts"

const linesOf = async (collect: (exporter: MetricsExporter) => void, cache = {}) =>
  (await scrape(collect, cache)).split("\n").filter((line) => line.includes("demo"))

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

test("a scrape with the cache of earlier ones has the same text as one without", async (t) => {
  const edit = fc.record({
    at: fc.nat(130),
    removed: fc.nat(2),
    added: fc.array(fc.tuple(fc.tuple(fc.nat(140).map(String)), fc.constantFrom(0, 1, 2, Number.NaN)), {
      maxLength: 2,
    }),
    type: fc.constantFrom("gauge", "gauge", "gauge", "counter"),
    help: fc.constantFrom("a", "a", "a", "other"),
    label: fc.constantFrom("ip", "ip", "ip", "peer"),
  })
  await fc.assert(
    fc.property(fc.array(edit, { minLength: 3 }), async (edits) => {
      const cache = {}
      const samples = Array.from({ length: 120 }, (_, i): readonly [readonly string[], number] => [[`${i}`], 1])
      const histogram = { bounds: [1], counts: [0, 0], sum: 0 }
      for (const { at, removed, added, type, help, label } of edits) {
        samples.splice(at, removed, ...added)
        histogram.counts[at % 2] = removed
        const collect = (to: MetricsExporter) => {
          to[type]("demo", help, [label], samples)
          to.histogram("demo_seconds", help, [], [[[], histogram]])
        }
        t.deepEqual(await linesOf(collect, cache), await linesOf(collect))
      }
    }),
  )
})

test.serial("only the series near a change are formatted again", async (t) => {
  const { getMetricsAsString } = Registry.prototype as unknown as {
    getMetricsAsString: (metric: unknown) => Promise<string>
  }
  let lines = 0
  t.teardown(() => void Object.assign(Registry.prototype, { getMetricsAsString }))
  Object.assign(Registry.prototype, {
    async getMetricsAsString(metric: unknown) {
      const text = await getMetricsAsString.call(this, metric)
      lines += text.match(/^demo/gm)?.length ?? 0
      return text
    },
  })
  const cache = {}
  const samples = Array.from({ length: 5_000 }, (_, i): readonly [string[], number] => [[`ip-${i}`], 1])
  const countLines = async () => {
    lines = 0
    await scrape((to) => to.gauge("demo", "", ["ip"], samples), cache)
    return lines
  }
  t.deepEqual([await countLines(), await countLines()], [5_000, 0])
  samples[70] = [["ip-70"], 2]
  samples.push([["new"], 1])
  t.is(await countLines(), 51)
})
