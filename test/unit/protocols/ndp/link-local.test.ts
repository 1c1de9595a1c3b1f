import test from "ava"
import { parseMac } from "../../../../protocols/ethernet/mac.ts"
import { deriveLinkLocalAddress } from "../../../../protocols/ndp/link-local.ts"

test("the link-local address matches the one that Linux derives from the MAC", (t) => {
  t.is(String(deriveLinkLocalAddress(parseMac("82:0c:8e:74:2e:60") ?? new Uint8Array())), "fe80::800c:8eff:fe74:2e60")
})
