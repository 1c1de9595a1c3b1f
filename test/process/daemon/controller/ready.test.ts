import test from "ava"
import { linux } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { until } from "../../../support/until.ts"
import { startDaemon } from "../../../support/controller/daemon.ts"
import {
  addresses,
  namespace,
  pool,
  service,
  type ControllerFixture,
  stage,
} from "../../../support/controller/processes.ts"

let at: ControllerFixture
test.before(async () => {
  at = await stage()
})
test.after.always(() => at.close())

const invalid = pool("p", "10.0.0.0/33")

test.serial(
  "a controller that starts with an invalid configuration is ready, and works once that is repaired",
  async (t) => {
    at.api.objects.put(invalid)
    at.api.objects.put(service("a"))
    const controller = at.controller("one")
    await until(async () => (await controller.debugGet("/readyz")) === "ok\n")
    const errorLine = () => controller.lines().find(({ msg }) => msg === "failed to parse the configuration")
    await until(() => errorLine() !== undefined)
    t.regex(String(errorLine()?.["error"]), /10\.0\.0\.0\/33/)
    t.is(addresses(at.api).get("a"), "")
    at.api.objects.put(pool("p", "10.0.0.0/24"))
    await until(async () => addresses(at.api).get("a") === "10.0.0.0")
    t.is(await controller.debugGet("/readyz"), "ok\n")
    controller.child.kill("SIGTERM")
    t.is(await controller.ended, 0)
  },
)

requires(linux).serial(
  "a speaker is ready only with a valid configuration, so a rolling update waits for it",
  async (t) => {
    at.api.objects.put(invalid)
    const args = [`--kubeconfig=${at.kubeconfig()}`, `--namespace=${namespace}`, "--node-name=a"]
    const speaker = startDaemon({ directory: at.directory, name: "speaker", program: "speaker", args })
    t.teardown(() => speaker.child.kill("SIGKILL"))
    await until(async () => /the configuration is invalid/.test((await speaker.debugGet("/readyz")) ?? ""))
    at.api.objects.put(pool("p", "10.0.0.0/24"))
    // After 30 s, a speaker is ready even if it has never learned that it has no BGP peers.
    await until(async () => (await speaker.debugGet("/readyz")) === "ok\n", "ready", 29_000)
    at.api.objects.put(invalid)
    // The same error was logged at the start.
    const lastIndexOf = (text: string) => speaker.lines().findLastIndex(({ msg }) => msg === text)
    await until(() => lastIndexOf("config reloaded") >= 0)
    await until(() => lastIndexOf("failed to parse the configuration") > lastIndexOf("config reloaded"))
    t.is(await speaker.debugGet("/readyz"), "ok\n", "it goes on with the valid one")
    speaker.child.kill("SIGTERM")
    t.is(await speaker.ended, 0)
  },
)
