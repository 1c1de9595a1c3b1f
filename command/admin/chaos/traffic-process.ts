// The child process of `namespace.ts`. Its argument is the list of targets.
import { startTraffic, type Target } from "./traffic.ts"

process.on("disconnect", () => process.exit())
startTraffic(JSON.parse(process.argv[2] ?? "") as Target[]).then(
  (traffic) => {
    process.once("message", () => void traffic.stop().then((reports) => process.send?.(reports)))
    process.send?.({})
  },
  (error: Error) => process.send?.({ error: error.message }),
)
