// Starts and stops a small lab, so that the guest has read every file that a lab needs before a test's timeouts apply.
import { waitForGossipConvergence } from "../../../lab/actions.ts"
import { startTestLab } from "../../../lab/lab.ts"
import { createTestLabTopology } from "../../../lab/layout.ts"

const maxAttempts = 5

for (let attempt = 1; attempt <= maxAttempts; attempt++) {
  try {
    const lab = await startTestLab(createTestLabTopology("warm-up", 1), { report: () => {} })
    try {
      await waitForGossipConvergence(lab)
      break
    } finally {
      await lab.stop()
    }
  } catch (error) {
    console.log(`Warm-up ${attempt} of ${maxAttempts}: ${String(error)}`)
  }
}
