import test from "ava"
import { describeEntry } from "../../../../actors/history/describe.ts"
import { startSimulatedController } from "../../../support/allocator/simulated.ts"

test("a new leader does not say that the configuration has changed", async (t) => {
  const { history, restart, pools, advance } = await startSimulatedController(t, { a: ["10.0.0.0/30"] })
  await restart()
  pools({ a: ["10.0.0.0/29"] })
  await advance()
  t.deepEqual(
    history.recorded().map((entry) => describeEntry(entry, "it")),
    ["it loads the existing configuration", "it loads the existing configuration", "it activates a new configuration"],
  )
})

test("a refused write gives a Warning with the API server's words, and an outage gives none", async (t) => {
  const { api, create, warnings } = await startSimulatedController(t, { a: ["10.0.0.0/30"] })
  api.beforeWrite = ({ key }) => ({
    kind: "failed",
    ...(key === "ns/refused" ? { message: "no owner", isRefusal: true } : { message: "timeout", isOutage: true }),
  })
  for (const name of ["refused", "late"]) await create(name)
  t.deepEqual(warnings(), ["StatusWriteRefused: the API server refuses to write the Service's status: no owner"])
})
