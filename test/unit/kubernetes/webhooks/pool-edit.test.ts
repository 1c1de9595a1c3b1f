import test from "ava"
import type { ParsedResource } from "../../../../config/objects.ts"
import type { AddressHolder } from "../../../../kubernetes/webhooks/pool-edit.ts"
import { needsServices, type ReviewRequest, reviewAdmission } from "../../../../kubernetes/webhooks/review.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { poolResourcesOf } from "../../../support/pools.ts"

const range = "10.0.0.0/24"
const lan = (reservations = "", addresses = [range], avoidBuggyIPs = false) =>
  poolResourcesOf({ lan: { addresses, avoidBuggyIPs, marks: { reservations } } })[0] as ParsedResource
const others = poolResourcesOf({ other: { addresses: ["10.1.0.0/24"], marks: { reservations: "a/far=10.1.0.1" } } })
const holders = Object.entries({ "a/web": "10.0.0.0", "a/db": "10.0.0.200", "a/far": "10.1.0.1" }).map(
  ([key, address]) => ({ key, addresses: [ip(address)] }),
)

/** Returns the refusal as a text, or else the warnings. */
function review(
  before: ParsedResource,
  after?: ParsedResource,
  services: readonly AddressHolder[] = holders,
): string | readonly string[] {
  const edit = after
    ? ({ operation: "UPDATE", object: after, previous: before } as const)
    : ({ operation: "DELETE", object: before } as const)
  const request: ReviewRequest = { kind: "IPAddressPool", namespace: "lb", ...edit }
  const result = reviewAdmission(request, { pools: others, ...(needsServices(request, "lb") && { services }) }, "lb")
  return result.decision === "denied" ? result.text : result.warnings
}

test("an update or a deletion that takes addresses in use is allowed, and names their Services", (t) => {
  const taken = (key: string, address: string) => `Service ${key} uses ${address}, which this takes from pool lan`
  const [web, db] = [taken("a/web", "10.0.0.0"), taken("a/db", "10.0.0.200")]
  t.deepEqual(review(lan(), lan("", ["10.0.0.0/25"])).slice(0, -1), [db])
  t.deepEqual(review(lan(), lan("", [range], true)).slice(0, -1), [web])
  t.deepEqual(review(lan()).slice(0, -1), [web, db])
  t.regex(review(lan()).at(-1) ?? "", /in 20 seconds/)
  t.deepEqual(review(lan(), lan("", ["10.0.0.0/25", "10.0.0.128/25"])), [])
})

test("an edit that only adds a range lists no Services", (t) => {
  const object = lan("", [range, "10.0.1.0/24"])
  t.false(needsServices({ kind: "IPAddressPool", namespace: "lb", operation: "UPDATE", object, previous: lan() }, "lb"))
})

for (const [entry, cause] of Object.entries({
  "web=10.0.0.5": "is not of the form NAMESPACE/NAME=ADDRESS",
  "a/new=10.0.0.5/32": "is not of the form NAMESPACE/NAME=ADDRESS",
  "a/new=10.9.0.1": "is outside the pool",
  "a/dns=10.0.0.53": "repeats a Service for which 10.0.0.53 is reserved",
  "a/dns=10.0.0.54": "repeats a Service for which 10.0.0.53 is reserved",
  "a/far=10.0.0.54": "repeats a Service for which 10.1.0.1 is reserved",
}))
  test(`the reservation ${entry} is refused if it is new, and only warned of if it is stored`, (t) => {
    const text = `the entry "${entry}" of troupe.dev/reservations in pool lan ${cause}`
    t.is(review(lan("a/dns=10.0.0.53"), lan(`${entry}, a/dns=10.0.0.53`)), text)
    const stored = `a/dns=10.0.0.53, ${entry}`
    t.deepEqual(review(lan(stored), lan(`${stored}, a/ok=10.0.0.99`)), [`${text}, and is skipped`])
  })

test("a pool with the annotation of a later release can be edited", (t) => {
  const annotations = { "troupe.dev/of-a-later-release": "?" }
  t.deepEqual(review({ ...lan(), annotations }, { ...lan("", [range, "10.0.1.0/24"]), annotations }), [])
})

test("a new reservation names the Service that it moves, and the one that has its address", (t) =>
  t.deepEqual(review(lan(), lan("a/web=10.0.0.200")), [
    "Service a/web moves from 10.0.0.0 to its reserved address 10.0.0.200, unless it requests another",
    "Service a/db keeps 10.0.0.200, although it is now reserved for a/web",
  ]))

test("an address can be reserved for several Services", (t) =>
  t.deepEqual(review(lan("a/tcp=10.0.0.53"), lan("a/tcp=10.0.0.53, a/udp=10.0.0.53")), []))

test("an edit or a deletion names each reservation and exclusion that it ends", (t) => {
  const marked = (reservations: string, exclude: string) =>
    poolResourcesOf({ lan: { addresses: [range], marks: { reservations, exclude } } })[0] as ParsedResource
  const before = marked("a/dns=10.0.0.53, a/mail=10.0.0.25", "10.0.0.7, 10.0.0.9")
  t.deepEqual(review(before, marked("a/mail=10.0.0.25", "10.0.0.8/29")), [
    "the reservation of 10.0.0.53 for Service a/dns in pool lan ends",
    "the exclusion of 10.0.0.7 in pool lan ends",
  ])
  t.is(review(before, undefined, []).length, 4)
})

test("the undo of an edit warns only of the Services that do not return", (t) => {
  const moved = { key: "a/web", addresses: [ip("10.9.0.0")], displaced: [ip("10.0.0.0")] }
  const undo = (...services: readonly AddressHolder[]) => review(lan("", ["10.9.0.0/24"]), lan(), services)
  t.deepEqual(undo(moved), [])
  t.regex(undo(moved, { key: "a/new", addresses: [ip("10.9.0.1")] })[0] ?? "", /Service a.new uses 10.9.0.1/)
})
