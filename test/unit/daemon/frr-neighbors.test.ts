import test from "ava"
import { parseFrrNeighbors } from "../../../daemon/frr/neighbors.ts"

const parse = (neighbor: object) =>
  parseFrrNeighbors(JSON.stringify({ default: { vrfId: 0, "192.0.2.1": { bgpState: "Idle", ...neighbor } } }))[0]
    ?.session

test("FRR's last NOTIFICATION has a direction, a code and a subcode", (t) => {
  const badAs = { lastErrorCodeSubcode: "0202", lastNotificationReason: "OPEN Message Error/Bad Peer AS" }
  t.like(parse({ ...badAs, lastResetDueTo: "BGP Notification send" }), {
    lastError: "OPEN Message Error/Bad Peer AS",
    notification: { direction: "sent", code: 2, subcode: 2 },
  })
  t.deepEqual(parse({ lastErrorCodeSubcode: "060A", lastResetDueTo: "BGP Notification received" })?.notification, {
    direction: "received",
    code: 6,
    subcode: 10,
  })
})

test("another reset, or a malformed code, is no NOTIFICATION", (t) => {
  t.like(parse({ lastResetDueTo: "Peer closed the session" }), {
    lastError: "Peer closed the session",
    notification: undefined,
  })
  for (const lastErrorCodeSubcode of ["", "06", "06021", "zz02", 602, null])
    t.is(parse({ lastErrorCodeSubcode, lastResetDueTo: "BGP Notification received" })?.notification, undefined)
})
