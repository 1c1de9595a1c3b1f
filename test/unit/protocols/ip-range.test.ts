import test from "ava"
import * as fc from "fast-check"
import ipaddr from "ipaddr.js"
import { parseAddressRange } from "../../../config/pools.ts"
import { getPrefixBounds, getShortestLength, listPrefixes } from "../../../protocols/ip-range.ts"
import { type IpFamily, type Ip, ipFromNumber, ipToBytes, ipToNumber, parseIp } from "../../../protocols/ip.ts"
import { getAddressBits, parsePrefix, toEnclosingPrefix, prefixContains } from "../../../protocols/prefix.ts"

const ip = (family: IpFamily): fc.Arbitrary<Ip> =>
  fc.bigInt({ min: 0n, max: (1n << BigInt(getAddressBits(family))) - 1n }).map((number) => ipFromNumber(number, family))
const anyIp = fc.oneof(ip("ipv4"), ip("ipv6"))

test("text, bytes and number of an address agree with ipaddr.js", async (t) => {
  await fc.assert(
    fc.property(anyIp, (address) => {
      const oracle = ipaddr.parse(address)
      t.deepEqual([...ipToBytes(address)], oracle.toByteArray())
      t.is(parseIp(address), address)
      t.is(ipFromNumber(ipToNumber(address), oracle.kind()), address)
      t.is(oracle.toString(), address)
    }),
  )
})

test("arbitrary text parses exactly like a strict address in ipaddr.js", (t) => {
  for (const text of ["01.2.3.4", "1.2.3", "1.2.3.4.5", "fe80::1%eth0", "::1::", "1:2:3:4:5:6:7", "", " 1.1.1.1"])
    t.is(parseIp(text), undefined, text)
  t.is(parseIp("::ffff:1.2.3.4"), "1.2.3.4" as Ip)
  t.is(parseIp("FC00:0:0:0:0:0:0:1"), "fc00::1" as Ip)
})

test("prefix containment agrees with ipaddr.js", async (t) => {
  await fc.assert(
    fc.property(anyIp, anyIp, fc.nat(128), (a, b, n) => {
      const family: IpFamily = a.includes(":") ? "ipv6" : "ipv4"
      const prefix = toEnclosingPrefix(a, n % (getAddressBits(family) + 1))
      t.true(prefixContains(prefix, a))
      t.deepEqual(parsePrefix(prefix.text), prefix)
      const other = ipaddr.parse(b)
      if (other.kind() === family) t.is(prefixContains(prefix, b), other.match(ipaddr.parseCIDR(prefix.text)))
      else t.false(prefixContains(prefix, b))
    }),
  )
})

test("a range converts to the minimal sorted list of blocks that covers it exactly", async (t) => {
  await fc.assert(
    fc.property(
      fc.constantFrom<IpFamily>("ipv4", "ipv6"),
      fc.bigInt(0n, 0xffff_ffffn),
      fc.bigInt(0n, 5000n),
      (f, a, n) => {
        const first = a + n > 0xffff_ffffn ? a - n : a
        const range = { family: f, first, last: first + n }
        const blocks = listPrefixes(range)
        t.is(getShortestLength(range), Math.min(...blocks.map(({ length }) => length)))

        let next = first
        for (const block of blocks) {
          t.is(getPrefixBounds(block).first, next)
          next = getPrefixBounds(block).last + 1n
        }
        t.is(next, first + n + 1n)

        for (const [i, block] of blocks.entries()) {
          const after = blocks[i + 1]
          if (after?.length !== block.length) continue
          // Two adjacent blocks of equal size that could be merged would have the same parent.
          t.not(
            toEnclosingPrefix(block.address, block.length - 1).text,
            toEnclosingPrefix(after.address, after.length - 1).text,
          )
        }
      },
    ),
  )
})

test("a whole family is one block, and a reversed or mixed range is invalid", (t) => {
  const texts = (from: string, to: string) => {
    const blocks = parseAddressRange(`${from}-${to}`)
    return blocks.ok ? blocks.value.map(({ text }) => text) : undefined
  }
  t.deepEqual(texts("0.0.0.0", "255.255.255.255"), ["0.0.0.0/0"])
  t.deepEqual(texts("::", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"), ["::/0"])
  t.is(texts("1.1.1.2", "1.1.1.1"), undefined)
  t.is(texts("1.1.1.2", "::2"), undefined)
})
