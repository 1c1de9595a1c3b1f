import type { DashboardContent } from "../../../command/ui/web/server.ts"

/** The content for a cluster without any data. */
export const noContent: DashboardContent = {
  model: async () => undefined,
  explanation: () => undefined,
  diagnosis: async () => undefined,
  plan: async () => ({ errors: [] }),
  past: () => ({ events: [], count: 0, errors: [], hasRecords: false }),
  modelAt: () => {
    throw new Error("there is none")
  },
  sessionHistories: () => [],
  session: async () => "",
  fullInMs: () => ({}),
  experiment: async () => "",
}
