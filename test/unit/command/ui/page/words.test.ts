import test from "ava"
import type { ServiceModel } from "../../../../../command/ui/model/view-model.ts"

// Stubs the browser globals that the page's modules use when they load.
const place = { hash: "" }
Object.assign(globalThis, { location: place, sessionStorage: { getItem: () => null } })
const { formatPoolSize } = await import("../../../../../command/ui/web/page/pools.ts")
const { selectServices, toggleProblems } = await import("../../../../../command/ui/web/page/search.ts")
const { handleArrowKeys } = await import("../../../../../command/ui/web/page/services.ts")

test("the displayed size of a pool is accurate", (t) => {
  t.is(formatPoolSize(254), "254")
  t.is(formatPoolSize(2 ** 64), "2·10^19")
  t.is(formatPoolSize(2 ** 80), "10^24")
})

test("the arrow keys move through the search results and keep the search", (t) => {
  const found = ["a", "b"].map((name): ServiceModel => ({ key: `default/${name}`, addresses: [], layer2: [], bgp: [] }))
  const press = handleArrowKeys(found, "default/a", "is:problem")
  press({ key: "ArrowDown", preventDefault: () => undefined } as KeyboardEvent)
  t.is(place.hash, "#/services/default/b?search=is%3Aproblem")
})

test("the search finds an IPv6 address in any spelling", (t) => {
  const web: ServiceModel = { key: "a/web", addresses: ["2001:db8::53"], ports: ["80/TCP"], layer2: [], bgp: [] }
  for (const word of ["2001:0DB8:0:0::0053", "[2001:db8:0::53]:80", "2001:db8:", "::53"])
    t.deepEqual(selectServices([web], word, ""), [web], word)
  t.deepEqual(selectServices([web], "2001:db8::54", ""), [])
})

test("the search finds what a row says, and each pool that a Service has or waits for", (t) => {
  const common = { layer2: [], bgp: [] }
  const services: readonly ServiceModel[] = [
    { ...common, key: "a/silent", addresses: ["10.0.0.1"], problem: "not announced by any node" },
    { ...common, key: "a/waits", addresses: [], requestedPool: "scarce", problem: "no address assigned yet" },
    { ...common, key: "a/two", addresses: ["10.0.0.2", "10.1.0.1"], layer2: ["n1"], pool: "lan" },
  ]
  const range = { text: "", first: "", length: 1, size: 1, taken: [{ ip: "10.1.0.1", offset: 0 }] }
  const pools = [{ name: "public", autoAssign: true, ranges: [range], usage: [], notes: [] }]
  const find = (search: string) => selectServices(services, search, "", pools).map(({ key }) => key)
  t.deepEqual(["not announced", "announced", "scarce", "public", "svc/two", "public is:problem"].map(find), [
    ["a/silent"],
    ["a/two"],
    ["a/waits"],
    ["a/two"],
    ["a/two"],
    [],
  ])
})

test("the button for problems leaves the rest of the search", (t) =>
  t.deepEqual(["shop", "shop is:problem"].map(toggleProblems), ["shop is:problem", "shop"]))
