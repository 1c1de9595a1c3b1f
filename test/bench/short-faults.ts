// Measures which network faults end a BGP session with the default hold time of 9 s. Each of five BIRDs for each length drops
// all packets once, at a random moment between two KEEPALIVEs. Needs root, BIRD and nft, and takes half a minute:
//
//     unshare --net node bin/with-node.mjs test/bench/short-faults.ts [--seconds 3,3.5,4,5,8]
import { setTimeout as sleep } from "node:timers/promises"
import { runProgram } from "../../lab/run.ts"
import { addLink, Bird, cleanUp } from "../support/session/routers.ts"
import { startSpeaker } from "../support/session/system.ts"
import { parseBenchOptions } from "./support/arguments.ts"

const options = parseBenchOptions({ seconds: [3, 3.5, 4, 5, 8] })
const runs = options.seconds.flatMap((seconds) => Array.from({ length: 5 }, () => ({ seconds, link: addLink() })))
const speaker = startSpeaker()

try {
  for (const { link } of runs) await new Bird(link, { asn: 64513, peerAsn: 64512 }).start()
  speaker.want(
    ...runs.map(({ link: { theirs } }) => ({
      name: theirs,
      session: { myASN: 64512, peerASN: 64513, address: theirs, port: 179, holdSeconds: 90 },
      routes: [],
      prefersShortHold: true as const,
    })),
  )
  for (const { link } of runs) await speaker.reached(link.theirs, "established")

  await Promise.all(
    runs.map(async ({ seconds, link }) => {
      await sleep(2_000 + 3_000 * Math.random())
      // The element's timeout ends the fault on time.
      const set = `set cut { type inet_proto; flags timeout; elements = { tcp timeout ${seconds * 1000}ms }; };`
      const chains = ["input", "output"].map(
        (hook) => `chain ${hook} { type filter hook ${hook} priority 0; meta l4proto @cut drop; };`,
      )
      await runProgram("ip", [
        "netns",
        "exec",
        link.namespace,
        "/usr/sbin/nft",
        `table ip fault { ${set} ${chains.join(" ")} }`,
      ])
      await sleep(seconds * 1000 + 12_000)
    }),
  )
  for (const [seconds, some] of Map.groupBy(runs, (run) => run.seconds)) {
    const ended = some.filter(({ link }) => speaker.session(link.theirs)?.downs !== 0)
    console.log(`a fault of ${seconds} s has ended ${ended.length} of ${some.length} sessions`)
  }
} finally {
  await speaker.system.stop()
  cleanUp()
}
