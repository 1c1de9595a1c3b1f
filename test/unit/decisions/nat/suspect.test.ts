import test from "ava"
import { lingerMs } from "../../../../decisions/nat/avoidance.ts"
import { listQuestions, selectQuestion } from "../../../../decisions/nat/questions.ts"
import { Suspect, tickMs } from "../../../../decisions/nat/suspect.ts"
import { buildServed, pod, serviceIp } from "../../../support/nat.ts"

function pass(suspect: Suspect, ms: number, groups: readonly string[]): void {
  for (let at = 0; at < ms; at += tickMs) suspect.tick({ groups, detectionMs: 1_500, isSilent: true, isAwaited: false })
}

test("Pods in the host's network count apart", (t) => {
  const served = buildServed([pod(3), pod(3, { addresses: ["192.0.2.13"] })])
  const groups = [
    ...(listQuestions(serviceIp, served, new Set(["192.0.2.13"]))
      .get("n3")
      ?.keys() ?? []),
  ]
  const suspect = new Suspect()
  pass(suspect, 2_000, groups)
  t.deepEqual(suspect.dead, ["n3 ipv4 pods", "n3 ipv4 host"])
  suspect.onAccepted("n3 ipv4 host")
  t.deepEqual(suspect.dead, ["n3 ipv4 pods"])
})

test("a verdict outlasts its Pods as long as their rules do, and then ends", (t) => {
  const suspect = new Suspect()
  pass(suspect, 2_000, ["a"])
  pass(suspect, lingerMs + 2_000, [])
  t.deepEqual(suspect.dead, ["a"])
  pass(suspect, lingerMs, [])
  t.true(suspect.isEmpty)
})

test("the Pods are asked in turn, with a control on a third node if there is one, and a Local Service is not asked", (t) => {
  const served = buildServed([pod(1), pod(2), pod(3), pod(3, { addresses: ["10.0.0.4"] })])
  const questions = listQuestions(serviceIp, served, new Set()).get("n3")?.get("n3 ipv4 pods") ?? []
  function ask(turn: number, ...suspects: readonly string[]) {
    const { target, control } = selectQuestion(questions, turn, "n1", (node) => suspects.includes(node)) ?? {}
    return [target?.address, target?.port, control?.address]
  }
  t.deepEqual(ask(0, "n3"), ["10.0.0.3", 8080, "10.0.0.2"])
  t.deepEqual(ask(1, "n3", "n2"), ["10.0.0.4", 8080, "10.0.0.1"])
  t.is(listQuestions(serviceIp, buildServed([pod(3)], { externalTrafficPolicy: "Local" }), new Set()).size, 0)
})
