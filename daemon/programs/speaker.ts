import { speakerFlags } from "../flags/daemon.ts"
import { startDaemon } from "../start.ts"

/** `troupe speaker`, and `/speaker` of the image. */
export const start = (args: readonly string[]): Promise<never> =>
  startDaemon(
    {
      role: "speaker",
      about: "announces the addresses of Services from this node",
      flags: speakerFlags,
      // A speaker has the node's network, where others may reach every port.
      healthHost: "127.0.0.1",
      run: async (begun) => (await import("../speaker.ts")).speakerMain(begun),
    },
    args,
  )
