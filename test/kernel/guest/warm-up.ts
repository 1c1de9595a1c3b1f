// Starts and stops a small lab, so that the guest has read every file that a lab needs before a test's timeouts apply.
import { waitForConvergence } from "../../../lab/actions.ts"
import { startTestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"

const maxAttempts = 5

for (let attempt = 1; attempt <= maxAttempts; attempt++) {
  try {
    const lab = await startTestLab(createLabLayout("warm-up", 1), { report: () => {} })
    try {
      await waitForConvergence(lab)
      break
    } finally {
      await lab.stop()
    }
  } catch (error) {
    console.log(`Warm-up ${attempt} of ${maxAttempts}: ${String(error)}`)
  }
}
