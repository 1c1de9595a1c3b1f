import test from "ava"
import { type CachedService, createAnnouncerCache } from "../../../../actors/announcer/cache.ts"
import { checkFaults, noFaults } from "../../../../actors/node-health/faults.ts"
import { getAddressScope, selectFaults } from "../../../../decisions/announcement/faults.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import { ip, pool, snapshot } from "../../../support/announcer/objects.ts"

test("a node without kube-proxy does not hide another node's worse fault at the same address", (t) => {
  const address = ip("192.0.2.10")
  const mute = { isProxyUp: true, faults: [{ cause: "unanswered", scope: getAddressScope(address) }] } as const
  const cache = createAnnouncerCache()
  cache.records.set("default/web", { ips: [address], changedMs: 0, decided: [] } as unknown as CachedService)
  const inputs = {
    config: { nodeName: "own" },
    cache,
    members: { byName: new Map([["other", { name: "other", state: "alive", nodeMeta: mute }]]) },
    layer2: { table: { entries: new Map() } },
    health: { isKubeProxyUp: false },
    own: noFaults,
  } as unknown as Parameters<typeof checkFaults>[0]

  const { faults } = checkFaults(inputs, snapshot(pool()), simulate(1).environment("own"))
  const counted = selectFaults(
    new Map([
      ["own", { faults, isLive: true }],
      ["other", { ...mute, isLive: true }],
    ]),
  )
  t.deepEqual(counted?.get("other"), mute.faults)
})
