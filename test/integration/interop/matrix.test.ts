import anyTest from "ava"
import { documented, write, writing } from "../../support/interop/document.ts"
import { birdRouter, frrRouter, gobgpRouter, openbgpdRouter } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { features } from "./features.ts"
import { cellsOf, type Cells, markdown } from "./matrix.ts"
import { cleanUp } from "./network.ts"
import { Testbed } from "./testbed.ts"

const test = requires(birdRouter, frrRouter, gobgpRouter, openbgpdRouter, "/usr/sbin/nft").serial
anyTest.after.always(async () => {
  try {
    await testbed?.stop()
  } finally {
    cleanUp()
  }
})

const measured = new Map<string, Cells>()
let testbed: Testbed | undefined

anyTest.before("routers and speakers start", async () => {
  testbed = new Testbed()
  await testbed.start()
})

for (const feature of features)
  test(`${feature.title}: BIRD, FRR, GoBGP and OpenBGPD, external and internal`, async (t) => {
    if (testbed === undefined) return t.fail("there are no routers")
    const cells = await cellsOf(feature, testbed)
    measured.set(feature.title, cells)
    t.deepEqual(
      Object.entries(cells).flatMap(([at, cell]) => ("failed" in cell ? [`${at}: ${cell.failed}`] : [])),
      [],
    )
  })

// The table is that of Debian 12's routers. Newer ones have more features.
if (process.env["TROUPE_TEST_NEWEST"] === undefined)
  test("the matrix in results.md matches the measurements", (t) => {
    const table = markdown(features, measured)
    t.log(table)
    if (writing) write(table)
    t.is(documented(), table, "TROUPE_WRITE_DOCS=1 npm test -- test/integration/interop writes it")
  })
