import { mock } from "node:test"
import test from "ava"
import { ActivityPublisher, type ActivityUpdate, answersTopic } from "../../../../actors/history/activity.ts"
import { AnswerRecord, type InterfaceAnswer } from "../../../../actors/layer2/answer-record.ts"
import { ip } from "../../../support/announcer/objects.ts"

const web = ip("192.0.2.10")
const owner = {
  name: "alpha",
  address: ip("192.0.2.1"),
  port: 7946,
  macs: ["02:00:00:00:00:01"],
  state: "dead",
} as const

test("what the segment's interface does outranks a bridge of Pods, which only follows the election", (t) => {
  let read: () => ActivityUpdate
  const context = {
    environment: { clock: { wallMs: () => 0 } },
    timers: { set() {} },
    read: () => undefined,
    publish: (_topic: unknown, _update: unknown, all: typeof read) => void (read = all),
  }
  const record = new AnswerRecord(new ActivityPublisher(context as never, answersTopic))
  function set(name: string, answer: InterfaceAnswer | undefined): readonly string[] {
    record.update({ name, isFull: false, answers: new Map([[web, answer]]) }, [owner])
    return read().changes.map(({ group }) => group || "own")
  }

  t.deepEqual(set("eth0", { mac: owner.macs[0] }), ["alpha"])
  t.deepEqual(set("cni0", "own"), ["alpha"])
  t.deepEqual(set("eth0", "yielded"), [])
  t.deepEqual(set("eth0", "own"), ["own"])
  t.deepEqual(set("cni0", undefined), ["own"])
  t.deepEqual(set("eth0", undefined), [])
})

test("an interface's report costs the same, however many others the node has", (t) => {
  const record = new AnswerRecord({ change() {} } as never)
  const report = (name: string) => record.update({ name, isFull: true, answers: new Map([[web, "own"]]) })
  function countLookups(name: string): number {
    const get = mock.method(Map.prototype, "get")
    report(name)
    get.mock.restore()
    return get.mock.callCount()
  }
  report("eth0")
  const second = countLookups("eth1")
  for (let vlan = 1; vlan <= 50; vlan++) report(`eth0.${vlan}`)
  t.is(countLookups("eth2"), second)
})
