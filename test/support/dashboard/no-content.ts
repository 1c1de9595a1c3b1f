import type { DashboardContent } from "../../../ui/web/server.ts"

/** Of a cluster of which nothing is known. */
export const noContent: DashboardContent = {
  model: async () => undefined,
  explanation: () => undefined,
  diagnosis: async () => undefined,
  plan: () => ({ errors: [] }),
  past: () => ({ events: [], count: 0, errors: [] }),
  modelAt: () => {
    throw new Error("there is none")
  },
  sessionHistories: () => [],
  session: async () => "",
  fullInMs: () => ({}),
  experiment: async () => "",
}
