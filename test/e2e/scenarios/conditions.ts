import { splitBrainCondition } from "../../../decisions/service-conditions.ts"
import type { ServiceFinding } from "../../../config/cluster-api.ts"
import { createClusterApi } from "../../../kubernetes/client/cluster-api.ts"
import { isObject, asArray, getObjectAt, asString } from "../../../common/json.ts"
import { loadApiClient } from "../../../kubernetes/client/connection/load.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { memoryLog } from "../../support/kubernetes/client/fake-api.ts"
import { timeoutMs } from "./daemons.ts"
import { apps, installNamespace, pool, service } from "./objects.ts"
import type { Scenario } from "./scenario.ts"

const path = `/api/v1/namespaces/${apps}/services/web`
const assigned = "troupe.dev/AddressAssigned"

export const conditionScenarios: readonly Scenario[] = [
  {
    name: "a speaker's role allows it to report a split brain, and only the controller may set the Service's condition",
    async run(t, cluster) {
      const { apply, gets, read, ok } = cluster
      const connection = await loadApiClient({ kubeconfig: await cluster.kubeconfigOf("speaker") })
      if (!connection.ok) throw new Error(connection.error)
      const log = memoryLog()
      const api = createClusterApi(connection.value, { namespace: installNamespace, log })
      t.teardown(async () => {
        await api.stop()
        await connection.value.close()
      })

      // Start without an address, so that the controller writes its own condition.
      await apply(service("web"))
      const now = async () => {
        const found = await read(path)
        const conditions = asArray(getObjectAt(found, "status")["conditions"]).filter(isObject)
        const of = (type: string) => conditions.find((each) => each["type"] === type)
        return {
          uid: asString(getObjectAt(found, "metadata")["uid"]),
          of,
          types: conditions.map((each) => asString(each["type"])),
        }
      }
      await pollUntil(
        "waiting for the controller's condition",
        timeoutMs,
        async () => (await now()).of(assigned)?.["status"] === "False",
      )

      const report = (...findings: readonly ServiceFinding[]) => api.reportServices({ nodeName: "node-1", findings })
      const { uid } = await now()
      if (cluster.server.users) {
        const body = { status: { loadBalancer: { ingress: [{ ip: "192.0.2.66" }] } } }
        const contentType = "application/merge-patch+json"
        const stolen = {
          verb: "patch",
          path: `${path}/status`,
          resource: "services/status",
          contentType,
          body,
        } as const
        t.like(await connection.value.request(stolen), { error: { status: 403 } })
      }

      report({ service: `${apps}/web`, uid, reason: "GossipSplit", message: "two have it" })
      await ok(["wait", "-n", apps, `--for=condition=${splitBrainCondition.type}`, "service/web", "--timeout=60s"])
      t.like((await now()).of(splitBrainCondition.type), {
        status: "True",
        reason: "GossipSplit",
        message: "two have it",
      })
      t.is((await now()).of(assigned)?.["status"], "False")

      await apply(pool("p", ["192.0.2.100/30"]))
      await gets("web", ["192.0.2.100"])
      t.deepEqual((await now()).types.toSorted(), [assigned, splitBrainCondition.type])
      t.like((await now()).of(splitBrainCondition.type), { status: "True" })

      report()
      await ok([
        "wait",
        "-n",
        apps,
        `--for=condition=${splitBrainCondition.type}=False`,
        "service/web",
        "--timeout=60s",
      ])
      t.like((await now()).of(splitBrainCondition.type), { reason: "Healed" })
      t.is((await now()).of(assigned)?.["status"], "True")
      await gets("web", ["192.0.2.100"])
      t.deepEqual(log.lines, [])
    },
  },
]
