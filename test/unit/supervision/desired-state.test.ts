import assert from "node:assert/strict"
import test from "ava"
import fc from "fast-check"
import { setOrDelete } from "../../../common/collections.ts"
import { DesiredState, DesiredStateReplica, type StateUpdate } from "../../../supervision/desired-state.ts"

const small = fc.nat(4)
const step = fc.record({
  kind: fc.constantFrom(
    "change",
    "change",
    "deliver",
    "deliver",
    "lose",
    "check",
    "resync",
    "lose-resync",
    "crash-owner",
    "crash-replica",
  ),
  header: small,
  changes: fc.array(fc.tuple(small, fc.option(small, { nil: undefined })), { maxLength: 3 }),
})

test("a replica holds only states that its owner had, and the newest after one version check", (t) => {
  const property = fc.property(fc.array(step, { maxLength: 60, size: "max" }), (steps) => {
    let uid = 0
    const newOwner = () =>
      new DesiredState<number, number, number>({ thread: "main", path: "/owner", uid: ++uid }, "topic")
    let [owner, replica, requests] = [newOwner(), new DesiredStateReplica<number, number, number>(), 0]
    /** The state that a recipient derives from the changed keys alone. */
    const derived = new Map<number, number>()
    const textOf = ({ header, entries }: typeof owner | typeof replica) =>
      `${header} ${[...entries].map(String).sort().join(" ")}`
    const history = new Set([textOf(replica)])
    const channel: StateUpdate<number, number, number>[] = []
    const send = (update: (typeof channel)[number] | undefined) => update && channel.push(update)
    const deliver = () => {
      const update = channel.shift()
      for (const [key, previous] of (update && replica.apply(update, { send: () => void requests++ })) ?? []) {
        assert.equal(previous, derived.get(key))
        setOrDelete(derived, key, replica.entries.get(key))
      }
      assert.ok(history.has(textOf(replica)))
    }
    for (const { kind, header, changes } of steps) {
      if (kind === "crash-owner") owner = newOwner()
      if (kind === "change" || !owner.isPublished) {
        for (const [key, value] of changes) owner.set(key, value)
        send(owner.commit(header))
        history.add(textOf(owner))
      }
      if (kind === "deliver") deliver()
      if (kind === "lose") channel.shift()
      if (kind === "check") send(owner.versionCheck())
      if (kind === "resync" && requests > 0) send(owner.fullUpdate())
      if (kind === "resync" || kind === "lose-resync") requests = 0
      if (kind === "crash-replica") {
        replica = new DesiredStateReplica()
        derived.clear()
      }
    }
    send(owner.versionCheck())
    while (channel.length > 0) deliver()
    if (requests > 0) send(owner.fullUpdate())
    deliver()
    assert.equal(textOf(replica), textOf(owner))
    assert.deepEqual(derived, owner.entries)
  })
  t.notThrows(() => fc.assert(property, { numRuns: 1000 }))
})
