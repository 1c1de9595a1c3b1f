import { readFileSync } from "node:fs"
import { setTimeout } from "node:timers/promises"
import ava from "ava"
import { specSchemas } from "../../../config/resources/specs.ts"
import { getObjectAt } from "../../../common/json.ts"
import { frrSidecar, vrfDevices } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { clusterObjects, generateCases, listLinkCommands, type PeerCase, routerAsnFor, usesVrfs } from "./generate.ts"
import { readHeaders } from "./headers.ts"
import { knownDifferences } from "./known-differences.ts"
import { type NeighborView, readRouter, routerConfiguration } from "./router.ts"
import { Testbed } from "./testbed.ts"

// Sends the same generated configuration through the built-in speaker and through FRR mode, and compares what the router
// sees. TROUPE_TEST_SEEDS=3,4 selects other configurations.

const seeds = (process.env["TROUPE_TEST_SEEDS"] ?? "1,2,101").split(",").map(Number)
const convergenceMs = 60_000
const pollMs = 500

ava("the generated configurations set every field", (t) => {
  const cases = generateCases(101)
  const unsetFields = (schema: unknown, objects: readonly unknown[]) =>
    Object.keys(getObjectAt(schema, "properties")).filter(
      (field) => !objects.some((spec) => field in getObjectAt(spec)),
    )
  t.deepEqual(
    unsetFields(
      specSchemas.BGPPeer,
      cases.map(({ peer }) => peer),
    ),
    [],
  )
  t.deepEqual(
    unsetFields(
      specSchemas.BFDProfile,
      cases.map(({ bfd }) => bfd),
    ),
    [],
  )
  t.deepEqual(
    unsetFields(
      specSchemas.BGPAdvertisement,
      cases.map(({ advertisement }) => advertisement),
    ),
    // MetalLB's FRR mode refuses this field.
    ["asPathPrepend"],
  )
})

ava("each accepted difference is documented", (t) => {
  const page = readFileSync(new URL("../../../docs/reference/compatibility.md", import.meta.url), "utf8")
  for (const title of Object.keys(knownDifferences)) t.true(page.includes(`| ${title} |`), title)
})

/** Properties that both backends must reach. Without them, two broken sessions would compare as equal. */
type Expectation = (view: NeighborView, peerCase: PeerCase, backend: string) => boolean

const isUp: Expectation = (view, { bfd }, backend) =>
  view["isEstablished"] === true &&
  view["prefixes"] !== "" &&
  "headers.bgp.ttl" in view &&
  !Object.keys(view).some((property) => property.endsWith(".stale")) &&
  (bfd === undefined ||
    (backend === "frr" && bfd.passiveMode === true) ||
    (view["bfd.status"] === "up" && view["bfd.returnsEchoes"] !== view["bfd.multihop"]))

const isLastResort: Expectation = (view, peerCase, backend) =>
  isUp(view, peerCase, backend) &&
  String(view["prefixes"])
    .split(" ")
    .every((prefix) => String(view[`routes.${prefix}.communities`]).includes("graceful-shutdown"))

const isDown: Expectation = (view, { peer }) =>
  view["isEstablished"] === false &&
  view["bfd.status"] !== "up" &&
  (view["prefixes"] !== "") === peer.enableGracefulRestart

for (const seed of seeds) {
  const test = usesVrfs(seed) ? requires(frrSidecar, "tcpdump", vrfDevices).serial : requires(frrSidecar, "tcpdump")
  test(`seed ${seed}${usesVrfs(seed) ? " with VRFs" : ""}: the router sees the same before, during and after a restart, and in maintenance`, async (t) => {
    t.timeout(6 * convergenceMs)
    const cases = generateCases(seed)
    const layout = {
      name: String(seed),
      objects: clusterObjects(cases),
      links: cases.map(({ name }) => name),
      commands: listLinkCommands(cases),
      router: routerConfiguration(routerAsnFor(seed), cases),
    }
    const frrTestbed = new Testbed("frr", layout)
    const testbeds = [new Testbed("native", layout), frrTestbed]
    const onBoth = <T>(action: (testbed: Testbed) => Promise<T>) => Promise.all(testbeds.map(action))
    t.teardown(() => onBoth((testbed) => testbed.stop()))

    async function converge(expectation: Expectation, properties = /./): Promise<void> {
      let deadlineMs = Date.now() + convergenceMs
      let problems: readonly string[]
      do {
        await setTimeout(pollMs)
        // On a busy machine, a reload alone can take a minute. The sessions start only then.
        if (frrTestbed.isReloading) deadlineMs = Date.now() + convergenceMs
        const [native, frr] = await onBoth(async (testbed) => {
          const views = await readRouter(testbed.routerDirectory, cases)
          return cases.map(({ name }, at) => ({ ...views[at], ...readHeaders(testbed.capture, name) }))
        })
        problems = cases.flatMap((one, at) =>
          compare(one, native?.[at] ?? {}, frr?.[at] ?? {}, expectation, properties),
        )
      } while (problems.length > 0 && Date.now() < deadlineMs)
      if (problems.length > 0) t.log(...testbeds.map(({ log }) => log))
      t.deepEqual(problems, [], expectation.name)
    }

    await onBoth((testbed) => testbed.start())
    await converge(isUp)
    // A line that each reload removes and adds again resets a session, or sends routes without an attribute.
    t.deepEqual(await frrTestbed.linesRemovedByReload(), [])
    await onBoth((testbed) => testbed.stopPod())
    await converge(isDown, /^routes\./)
    await onBoth((testbed) => testbed.startPod())
    await converge(isUp)
    for (const testbed of testbeds) testbed.startMaintenance()
    await converge(isLastResort)
  })
}

function compare(
  peerCase: PeerCase,
  native: NeighborView,
  frr: NeighborView,
  expectation: Expectation,
  properties: RegExp,
): readonly string[] {
  const unexpected = Object.entries({ native, frr })
    .filter(([backend, view]) => !expectation(view, peerCase, backend))
    .map(
      ([backend, { isEstablished, prefixes, "bfd.status": bfd, "bfd.returnsEchoes": echoes }]) =>
        `  ${backend}: ${JSON.stringify({ isEstablished, prefixes, bfd, echoes })}`,
    )
  const differences = Object.keys({ ...native, ...frr })
    .filter((property) => properties.test(property) && native[property] !== frr[property])
    .map((property) => ({ property, native: native[property], frr: frr[property] }))
    .filter(
      (difference) =>
        !Object.values(knownDifferences).some((isKnown) => isKnown({ ...peerCase, ...difference, frrView: frr })),
    )
    .map((difference) => `  ${JSON.stringify(difference)}`)
  const problems = unexpected.length > 0 ? unexpected : differences
  return problems.length === 0 ? [] : [JSON.stringify(peerCase), ...problems]
}
