import { readKernelNextHops } from "../../../lab/router.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { labTest, leftovers, troupe } from "../../support/lab/support.ts"

const name = `demo${process.pid}`
const test = labTest("bird", "birdc")

test("npm start -- --script demo passes every step and leaves nothing behind", async (t) => {
  t.timeout(240_000)
  // A user's lab runs the sources.
  const under = ["env", "--unset=TROUPE_BUNDLE"]
  const { code, out } = await troupe(["lab", "--script", "demo", "--name", name], { under }).ended
  t.log(out)
  t.is(code, 0)
  t.regex(out, /ok {2}curl 192\.0\.2\.200 from the client: node-\d answers at 192\.0\.2\.200/)
  t.regex(out, /ok {2}a client that has forgotten 2001:db8:1::200 is still sent to node-\d/)
  t.regex(out, /ok {2}drain and undrain node-\d with connection draining: no open connection broke/)
  t.regex(out, /address 192\.0\.2\.200 moved from node-\d to node-\d in \d+\.\d\d s/)
  t.regex(out, /ok {2}curl 2001:db8:1::200 from the client: node-\d answers at 2001:db8:1::200/)
  t.regex(out, /ok {2}the router has 198\.51\.100\.1\/32: node-1, node-2, node-3/)
  t.regex(out, /ok {2}the router's kernel has an ECMP route to 2001:db8:2::1\/128: node-1, node-2, node-3/)
  t.regex(
    out,
    /ok {2}BGP routes survived the speaker crashes that this demo caused: the router logged 3 graceful restarts and no route changes/,
  )
  t.regex(out, /ok {2}delete the Service "shop" and check that its BGP routes are withdrawn: 6 routes removed/)
  t.regex(out, /all steps passed/)
  t.deepEqual(leftovers(name), [])
})

test("a visitor's router drops a dead node without BFD, and takes it back", async (t) => {
  t.timeout(240_000)
  const lab = troupe(["lab", "--name", name, "--nodes", "2"])
  t.teardown(async () => {
    lab.child.kill("SIGINT")
    await lab.ended
  })
  const layout = createLabLayout(name, 2)
  const waitForHops = (count: number, limitMs: number) =>
    pollUntil(`waiting for ${count} next hops`, limitMs, async () => {
      return (await readKernelNextHops(layout, "198.51.100.1/32")).length === count
    })
  const setLink = (state: string) =>
    runProgram("ip", ["-n", layout.nodes[0]?.namespace ?? "", "link", "set", "eth0", state])

  await waitForHops(2, 120_000)
  await setLink("down")
  // With their defaults, BIRD would wait at least 60 s in each of these steps.
  await waitForHops(1, 40_000)
  await setLink("up")
  await waitForHops(2, 40_000)
  t.pass()
})
