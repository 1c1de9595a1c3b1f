// The child process of `review-queue.ts`. It ends when its parent does.
import fs from "node:fs"
import { err, ok } from "../../common/result.ts"
import { answerReview, type Question } from "./answer.ts"

// At its heap limit this process aborts. A client must not fill the node's disk with core dumps that way.
if (process.platform === "linux") fs.writeFile("/proc/self/coredump_filter", "0", () => undefined)

process.on("message", (question: Question) => {
  try {
    process.send?.(ok(answerReview(question)))
  } catch (thrown) {
    process.send?.(err(thrown instanceof Error ? thrown.message : "unknown error"))
  }
})
process.send?.("ready")
