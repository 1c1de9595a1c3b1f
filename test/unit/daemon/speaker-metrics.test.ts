import test from "ava"
import { queryMetrics } from "../../../daemon/speaker-endpoints.ts"
import { put, speaker } from "../../support/speaker/harness.ts"
import { dualStack, families } from "../../support/speaker/large-cluster.ts"

test("the announcer reports many Services in pages, and a scrape has them all", async (t) => {
  const it = await speaker({
    gossip: "off",
    before(cluster) {
      cluster.configure({ ...dualStack, l2Advertisements: [] })
      for (let i = 0; i < 600; i++) put(cluster, `web-${i}`, families.IPv4(i))
    },
  })
  t.is((await it.metrics()).announced.length, 250)
  t.is(new Set((await queryMetrics(it.system))?.announced.map(({ service }) => service)).size, 600)
})
