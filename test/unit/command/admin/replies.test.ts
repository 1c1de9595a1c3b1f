import test from "ava"
import { actorsResponse } from "../../../../command/admin/connect/replies/daemon.ts"
import { findMismatch } from "../../../../common/shape.ts"

test("an actor tree is accepted with the largest incarnation that a thread can draw", (t) => {
  const mailbox = { length: 0, capacity: 1, refused: 0 }
  const actor = {
    path: "/a",
    kind: "a",
    thread: "a",
    status: "running",
    mailbox,
    handled: 0,
    restarts: 0,
    children: [],
  }
  t.is(findMismatch(actorsResponse.tree, { ...actor, uid: 2 ** 52 + 1 }), undefined)
  t.is(findMismatch(actorsResponse.tree, { ...actor, uid: "1" }), ".uid is not an integer")
})
