import { setTimeout } from "node:timers/promises"
import { fileURLToPath } from "node:url"
import { asArray, isObject, parseJson } from "../../../common/json.ts"
import { queryFrr } from "../../../daemon/frr/vty.ts"
import { frrSidecar } from "../../support/prerequisites.ts"
import { isNightly, requires } from "../../support/requires.ts"
import { nodeAsn } from "./generate.ts"
import { buildNodeLayout, client, type NumberedRow, numberRow } from "./node-layout.ts"
import { nodeRows, type Result, results } from "./nodes.ts"
import { Testbed } from "./testbed.ts"

// Where FRR on the node serves a client, the built-in BGP must do so too. Each test prints its table of results.

const test = requires(frrSidecar, "tcpdump")
const rows = nodeRows.map(numberRow)
const convergenceMs = 90_000
const pollMs = 1000
const connectProgram = fileURLToPath(new URL("connect-program.ts", import.meta.url))

for (const router of ["frr", "bird"] as const)
  for (const routerAsn of isNightly ? [64_600, nodeAsn] : [64_600]) {
    const kind = routerAsn === nodeAsn ? "iBGP" : "eBGP"
    test(`${kind} with the router ${router}: each node that FRR serves is served, also after its addresses change`, async (t) => {
      t.timeout(4 * convergenceMs)
      const layout = buildNodeLayout(rows, router, routerAsn)
      const testbeds = [new Testbed("native", layout), new Testbed("frr", layout)]
      t.teardown(() => Promise.all(testbeds.map((testbed) => testbed.stop())))

      async function converge(): Promise<string> {
        const deadlineMs = performance.now() + convergenceMs
        await setTimeout(pollMs)
        for (const testbed of testbeds) testbed.capture = ""
        let outcomes: readonly Outcome[]
        do {
          await setTimeout(pollMs)
          const [native = [], frr = []] = await Promise.all(testbeds.map((testbed) => observe(testbed, router)))
          outcomes = rows.map((row, at) => ({ row, native: native[at] ?? [], frr: frr[at] ?? [] }))
        } while (!outcomes.every((outcome) => isServed(outcome, router, kind)) && performance.now() < deadlineMs)
        const failed = outcomes.filter((outcome) => !isServed(outcome, router, kind))
        if (failed.length > 0) t.log(...testbeds.map(({ log }) => log))
        t.deepEqual(failed.map(describe), [])
        return outcomes.map(describe).join("\n")
      }

      await Promise.all(testbeds.map((testbed) => testbed.start()))
      await converge()
      // An FRR router replaces its BFD session when BGP comes up, which can restart BGP once.
      await converge()

      for (const testbed of testbeds) for (const { change } of rows) if (change !== undefined) testbed.runIp(change)
      for (const testbed of testbeds) testbed.runIp({ router: ["neighbor flush all"] })
      t.log(await converge())
    })
  }

interface Outcome {
  readonly row: NumberedRow
  readonly native: readonly Result[]
  readonly frr: readonly Result[]
}

/** Both backends must reach what the row expects, because two broken nodes would compare as equal. */
function isServed({ row, native, frr }: Outcome, router: "frr" | "bird", kind: "iBGP" | "eBGP"): boolean {
  const isExpected = {
    ipv4: true,
    ipv6: row.withoutIpv6?.includes(router) !== true,
    bfd: kind === "eBGP" || row.hasNoSubnet !== true,
  }
  const expected = results.filter((result) => isExpected[result])
  // BFD between two FRRs can take a minute to come up. The built-in BGP must have it in any case.
  const optional = ["bfd", ...(row.frrMayLack ?? [])]
  const isFrrReady = expected.every((result) => frr.includes(result) || optional.includes(result))
  return isFrrReady && [...expected, ...frr].every((result) => native.includes(result))
}

const describe = ({ row, native, frr }: Outcome): string =>
  `${row.title}: built-in [${native.join(" ")}], FRR [${frr.join(" ")}]`

/** Returns what the router gets from each row. */
async function observe(testbed: Testbed, router: "frr" | "bird"): Promise<readonly (readonly Result[])[]> {
  const addresses = rows.flatMap(({ services }) => Object.values(services))
  const output = await testbed.runOnRouter(process.execPath, connectProgram, client.ipv4, client.ipv6, ...addresses)
  const reached = output.split("\n")
  // A session whose packets have the wrong source is up until its detection time ends.
  const senders: readonly unknown[] = testbed.capture.match(/\S+(?=\.\d+ > \S+\.[34]784:)/g) ?? []
  const bfdPeers = (await listBfdPeers(testbed, router)).filter((peer) => senders.includes(peer))
  return rows.map(({ services, ends }) =>
    results.filter((result) => (result === "bfd" ? bfdPeers.includes(ends.node) : reached.includes(services[result]))),
  )
}

/** Returns the addresses with which the router has a BFD session that is up. */
async function listBfdPeers(testbed: Testbed, router: "frr" | "bird"): Promise<readonly unknown[]> {
  if (router === "bird") {
    const sessions = await testbed.runOnRouter(
      "birdc",
      "-s",
      `${testbed.routerDirectory}/bird.ctl`,
      "show bfd sessions",
    )
    return sessions.match(/^\S+(?= +\S+ +Up )/gm) ?? []
  }
  const answer = await queryFrr(testbed.routerDirectory, "bfdd", "show bfd peers json")
  // On a busy machine, the answer can come too late. The next poll asks again.
  if (!answer.ok) return []
  const sessions = asArray(parseJson(answer.value)).filter(isObject)
  return sessions.filter(({ status }) => status === "up").map(({ peer }) => peer)
}
