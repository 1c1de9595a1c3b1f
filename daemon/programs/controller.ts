import { controllerFlags } from "../flags/daemon.ts"
import { startDaemon } from "../start.ts"

/** The entry point of `troupe controller`, which is `/controller` in the image. */
export const main = (args: readonly string[]): Promise<never> =>
  startDaemon(
    {
      role: "controller",
      description: "troupe controller: assigns addresses to Services of type LoadBalancer",
      flags: controllerFlags,
      healthHost: "0.0.0.0",
      run: async (context) => (await import("../controller.ts")).runController(context),
    },
    args,
  )
