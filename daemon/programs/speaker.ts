import { speakerFlags } from "../flags/daemon.ts"
import { startDaemon } from "../start.ts"

/** The entry point of `troupe speaker`, which is `/speaker` in the image. */
export const main = (args: readonly string[]): Promise<never> =>
  startDaemon(
    {
      role: "speaker",
      description: "troupe speaker: announces the addresses of Services from this node",
      flags: speakerFlags,
      // Listen on loopback only. The speaker uses the host network, so any other address would be reachable from outside.
      healthHost: "127.0.0.1",
      run: async (context) => (await import("../speaker.ts")).runSpeaker(context),
    },
    args,
  )
