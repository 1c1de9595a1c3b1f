import test from "ava"
import { AddressChecker } from "../../../support/allocator/address-checker.ts"
import { holding, service } from "../../../support/service.ts"

const address = "10.1.0.1"
const released = (key: string) => `${key} ${address} 2026-01-01T00:00:00.000Z\n`

/** Gives the address of the deleted `a/old` to `b/new`, whose record is saved before its status is written. */
function judge(earlierRecords: string): readonly string[] {
  let records = `a/old ${address}\n${earlierRecords}`
  const checker = new AddressChecker(() => records)
  checker.observe("a/old", service("a/old", holding(address)))
  checker.observe("a/old", undefined)
  checker.observe("b/new", service("b/new"))

  records = `${released("a/old")}b/new ${address}\n`
  checker.observe("b/new", service("b/new", holding(address)))
  return checker.violations
}

test("the judge lets a Service get back an address that was retained for it too", (t) => {
  t.deepEqual(judge(released("b/new")), [])
})

test("the judge objects if another Service gets a retained address, although its record is saved", (t) => {
  t.regex(judge("").join(), /b\/new got 10\.1\.0\.1, which is retained for a\/old$/)
})
