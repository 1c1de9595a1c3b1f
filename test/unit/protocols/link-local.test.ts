import test from "ava"
import { isIpv6LinkLocal } from "../../../protocols/ip.ts"

test("only fe80::/10 is link-local, and not a shorter first group with the same digits", (t) => {
  const addresses = ["fe80::1", "febf::1", "fec0::1", "fe8::1", "2001:db8::fe80:1"]
  t.deepEqual(addresses.filter(isIpv6LinkLocal), ["fe80::1", "febf::1"])
})
