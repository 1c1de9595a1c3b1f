import type { Content } from "../../../ui/web/server.ts"

/** Of a cluster of which nothing is known. */
export const noContent: Content = {
  picture: async () => undefined,
  explanation: () => undefined,
  diagnosis: async () => undefined,
  plan: () => ({ faults: [] }),
  past: () => ({ happenings: [], count: 0, unheard: [] }),
  pictureAt: () => {
    throw new Error("there is none")
  },
  sessionsPast: () => [],
  session: async () => "",
  fullInMs: () => ({}),
  experiment: async () => "",
}
