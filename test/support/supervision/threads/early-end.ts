// Stops a system while its thread loads native code, each time a little later.
import type { Actor } from "../../../../supervision/actor.ts"
import { createRealEnvironment } from "../../../../supervision/real-environment.ts"
import { startActorSystem } from "../../../../supervision/system.ts"

const silent = () => {}
const url = new URL("./native.ts", import.meta.url).href
const top: Actor<{ readonly loading: SharedArrayBuffer }, undefined, never> = {
  kind: "top",
  start(config, context) {
    context.spawnThread({ id: "native", entry: { kind: "module", url, config } })
    return undefined
  },
  receive: (state) => state,
}

for (let i = 0; i < 40; i++) {
  const loading = new SharedArrayBuffer(4)
  const log = { debug: silent, info: silent, warn: silent, error: silent }
  const system = startActorSystem({ name: "early", environment: createRealEnvironment(), log })
  system.spawn({ id: "top", actor: top, config: { loading } })
  while (Atomics.load(new Int32Array(loading), 0) === 0) await new Promise((resolve) => setTimeout(resolve, 1))
  const endMs = performance.now() + i * 0.5
  while (performance.now() < endMs);
  await system.stop()
}
process.stdout.write("stopped\n")
