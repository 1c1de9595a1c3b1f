import test from "ava"
import { lingerMs } from "../../../../decisions/nat/avoidance.ts"
import { listQuestions, selectQuestions } from "../../../../decisions/nat/questions.ts"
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
  suspect.onAccepted("n3 ipv4 host", 0)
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

test("the Pods are asked in turn, first those with a control, and a Local Service is not asked", (t) => {
  const lone = buildServed([pod(3, { addresses: ["10.0.0.9"] })])
  const { services } = buildServed([pod(1), pod(2), pod(3), pod(3, { addresses: ["10.0.0.4"] })])
  const served = { ...lone, services: [...lone.services, ...services] }
  const questions = listQuestions(serviceIp, served, new Set()).get("n3")?.get("n3 ipv4 pods") ?? []
  const ask = (turn: number, count: number) =>
    selectQuestions(questions, { turn, count }, (node) => node === "n2").map(
      ({ target, control }) => `${target.address}:${target.port} ${control?.address}`,
    )
  t.deepEqual(ask(0, 4), ["10.0.0.3:8080 10.0.0.2", "10.0.0.4:8080 10.0.0.2", "10.0.0.9:8080 undefined"])
  t.deepEqual(ask(4, 1), ["10.0.0.4:8080 10.0.0.2"])
  t.is(listQuestions(serviceIp, buildServed([pod(3)], { externalTrafficPolicy: "Local" }), new Set()).size, 0)
})

test("the Pod that has accepted is asked first the next time", (t) => {
  const suspect = new Suspect()
  pass(suspect, 1_000, ["a"])
  suspect.onAccepted("a", 7)
  const facts = { groups: ["a"], detectionMs: 1_500, isSilent: false, isAwaited: false }
  t.like(Array.from({ length: 20 }, () => suspect.tick(facts)).flat(), [{ turn: 7, count: 1 }])
})
