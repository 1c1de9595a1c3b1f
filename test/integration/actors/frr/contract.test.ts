import { spawnSync } from "node:child_process"
import { setTimeout } from "node:timers"
import type { ExecutionContext } from "ava"
import { frrActor } from "../../../../actors/frr/frr.ts"
import type { BgpCommand } from "../../../../actors/session/messages.ts"
import type { Actor } from "../../../../supervision/actor.ts"
import { frrSidecar, unmet } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { type Backend, testBackendContract } from "../../../support/session/contract.ts"
import { startSpeaker } from "../../../support/session/system.ts"
import { startFrrSidecar } from "../../../support/frr/sidecar.ts"
import { exampleRouter } from "../../../support/frr/examples.ts"
import { frrAndRouter, routesAt } from "../../../support/frr/network.ts"

async function startBackend(t: ExecutionContext): Promise<Backend> {
  const site = await frrAndRouter((end) => t.teardown(end))
  const { host, stop } = await startFrrSidecar(site)
  host.extras("")
  const actor = frrActor as unknown as Actor<unknown, unknown, BgpCommand>
  const speaker = startSpeaker({ backend: { kind: "inline", actor, config: { host } } })
  t.teardown(async () => {
    await speaker.system.stop()
    await stop()
  })
  const bird = (command: string) => void spawnSync("birdc", ["-s", site.routerControl, command, "node"])
  return {
    speaker,
    router: (...routes) => ({
      ...exampleRouter,
      session: { ...exampleRouter.session, connectSeconds: 1 },
      routes,
    }),
    lose() {
      bird("disable")
      setTimeout(() => bird("enable"), 5_000)
    },
    routes: () => routesAt(site),
  }
}

if (unmet(frrSidecar) === undefined) testBackendContract("an FRR beside the speaker", startBackend, 60_000)
else requires(frrSidecar)("an FRR beside the speaker", () => undefined)
