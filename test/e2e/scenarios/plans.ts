// Seeded changes are planned, and then applied. kubectl and the controller judge the plan.
import type { ExecutionContext } from "ava"
import type { Plan } from "../../../command/admin/planning/plan.ts"
import { getObjectAt, type JsonObject } from "../../../common/json.ts"
import { simulate } from "../../../supervision/simulator/environment.ts"
import { isNightly } from "../../support/requires.ts"
import { seed } from "../../support/seed.ts"
import { until } from "../../support/until.ts"
import type { ScenarioCluster } from "./cluster.ts"
import { installNamespace, pool, service } from "./objects.ts"
import type { Scenario } from "./scenario.ts"
import { startWebhooks } from "./webhooks.ts"

const ranges = ["192.0.2.0/30", "198.51.100.0/30", "203.0.113.0/30"]
const requests = [
  {},
  {},
  { loadBalancerIPs: "192.0.2.1" },
  { loadBalancerIPs: "198.51.100.1" },
  { loadBalancerIPs: "192.0.2.9" },
  { "address-pool": "p7" },
]
const stories = isNightly ? 8 : 2

/** Returns the changes of one story. Pools and Services have separate watches, so a change with both would have two outcomes. */
function drawChanges(story: number, prefix: string): readonly (readonly JsonObject[])[] {
  const { random } = simulate(seed * 1_000 + story).environment("dice")
  const pick = <T>(items: readonly T[]) => items[random.u32() % items.length] as T
  // The names fall, so that the pool which causes an overlap is not the last by name.
  let number = 9
  const drawPool = (range = pick(ranges)) => pool(`p${number--}`, [range])
  const drawService = (name = pick(["a", "b", "c"])) => service(name, { metallbAnnotations: pick(requests) })
  const drawNamespace = (name: string, isLate = pick([true, false])) => {
    const objects = [
      { apiVersion: "v1", kind: "Namespace", metadata: { name } },
      service("inner", { namespace: name, spec: { type: "ClusterIP" } }),
    ]
    return isLate ? objects.toReversed() : objects
  }
  const first = pick(ranges)
  const changes = [
    [drawPool(first)],
    [drawService(), ...drawNamespace(`${prefix}-${story}-a`, true)],
    [drawPool(), drawPool(first)],
    [service("new")],
    [drawService(), ...drawNamespace(`${prefix}-${story}-b`)],
    [drawPool(), drawPool()],
    [drawService()],
  ]
  return isNightly ? changes : changes.slice(0, 4)
}

/** Waits until the controller has seen the stored pools, and has written the status of those that it uses. */
async function settlePools({ ok, daemons, custom }: ScenarioCluster): Promise<void> {
  const stored = (
    await ok(`get ipaddresspools -n ${installNamespace} -o jsonpath={.items[*].spec.addresses[0]}`)
  ).split(" ")
  const isInvalid = new Set(stored).size < stored.length
  await until(
    async () => {
      const metrics = (await daemons.controller.debugGet("/metrics")) ?? ""
      const used = new Set(metrics.matchAll(/\{pool="(\w+)"/g).map(([, name = ""]) => name))
      const pools = await Promise.all([...used].map((name) => custom("ipaddresspools", name)))
      const isSeen = isInvalid ? metrics.includes("config_stale_bool 1\n") : used.size === stored.length
      return isSeen && pools.every((one) => "availableIPv4" in getObjectAt(one, "status"))
    },
    () => `the controller has seen the pools ${stored.join()}`,
  )
}

async function judgeChange(
  t: ExecutionContext,
  cluster: ScenarioCluster,
  objects: readonly JsonObject[],
): Promise<void> {
  const file = cluster.file("change.json", ...objects)
  const expected = new Map((await cluster.seeAll()).entries().map(([name, { addresses }]) => [name, addresses]))
  const { out, error } = await cluster.troupe("plan", "-f", file, "--output", "json")
  t.not(out, "", error)
  const plan = JSON.parse(out) as Plan

  const applied = await cluster.kubectl(["apply", "-f", file, "-o", "name"])
  const listNames = (ids: readonly string[]) => ids.map((id) => id.split(/[ /]/).at(-1))
  t.deepEqual(
    listNames(plan.objects.flatMap(({ object, change }) => (change === "refused" ? [] : object))),
    listNames(applied.out.split("\n").filter(Boolean)),
    `seed ${seed}: ${JSON.stringify(objects)}\n${applied.error}`,
  )

  await settlePools(cluster)
  for (const { service: key, addresses } of plan.services) expected.set(key.split("/")[1] ?? "", addresses.after)
  for (const [name, addresses] of expected) {
    if (plan.notes.some((note) => note.includes(`/${name} depends on timing`))) continue
    await cluster.gets(name, addresses)
    await cluster.waitForCondition(name, addresses.length > 0 ? /./ : /^False /)
  }
}

export const planScenarios: readonly Scenario[] = [false, true].flatMap((hasWebhook) =>
  Array.from({ length: stories }, (_, story) => ({
    name: `kubectl and the controller do what \`troupe plan\` says, ${hasWebhook ? "with" : "without"} the webhook, story ${story}`,
    ...(hasWebhook && { needs: "webhooks" as const }),
    async run(t: ExecutionContext, cluster: ScenarioCluster) {
      const webhooks = hasWebhook ? await startWebhooks(cluster) : undefined
      try {
        for (const objects of drawChanges(story, `troupe-plan-${hasWebhook}`)) await judgeChange(t, cluster, objects)
      } finally {
        await webhooks?.end()
      }
    },
  })),
)
