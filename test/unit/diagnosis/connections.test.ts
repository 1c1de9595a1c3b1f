import test from "ava"
import { dropLimited } from "../../../diagnosis/connections.ts"

const target = { address: "192.0.2.200", protocol: "TCP", port: 80 }

/** `+` is an accepted connection, and `-` one that timed out. */
const keep = (series: string) =>
  dropLimited(Array.from(series, (sign) => ({ ...target, outcome: sign === "+" ? "accepted" : "silent" })))
    .map(({ outcome }) => (outcome === "accepted" ? "+" : "-"))
    .join("")

test("the connections behind a rate limit do not count, even if its bucket refills", (t) => {
  t.is(keep("++++++------------------"), "++++++")
  t.is(keep("+++---------------------"), "+++")
  t.is(keep("++++++------+--------+--"), "++++++")
})

test("the connections of a broken path all count", (t) => {
  for (const series of [
    "+-+-+-+-+-+-+-+-",
    "++++-++--+-+--+-",
    "+++++++++++++++-",
    "+---------------",
    "+-",
    "--",
    "++",
  ])
    t.is(keep(series), series)
})
