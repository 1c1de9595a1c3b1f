import assert from "node:assert/strict"
import test from "ava"
import * as fc from "fast-check"
import { decideService } from "../../../../decisions/announcement/service.ts"
import { compileConfiguration } from "../../../../config/compile.ts"
import type { ServiceEndpoints, ParsedNode, ParsedService } from "../../../../config/objects.ts"
import { endpoints, ip, node, service } from "../../../support/announcer/objects.ts"
import { nothing } from "../../../support/configuration.ts"
import { plain, put, type Speaker, speaker } from "../../../support/speaker/harness.ts"
import { peersAfter, tablesAfter } from "../../../support/speaker/tables.ts"
import { killAny } from "../../../support/supervision/victims.ts"
import { isNightly } from "../../../support/requires.ts"

/**
 * Services and members change at random, and actors crash at any moment. The first Service never changes and this node always
 * leads it, so it must be in every table and every route set. At the end, the threads' state must equal the pure decisions.
 */

const nodes = ["alpha", "bravo", "charlie"]
const names = ["a", "b", "c", "d"]

type Action =
  | { readonly kind: "kill"; readonly choice: number }
  | { readonly kind: "service"; readonly name: string; readonly last: number; readonly local: boolean }
  | { readonly kind: "delete"; readonly name: string }
  | { readonly kind: "endpoints"; readonly name: string; readonly on: readonly string[] }
  | { readonly kind: "members"; readonly others: readonly string[] }
  | { readonly kind: "node"; readonly name: string; readonly networkUnavailable: boolean }
  | { readonly kind: "pass"; readonly ms: number }
  | { readonly kind: "quiet" }

const name = fc.constantFrom(...names)
const action: fc.Arbitrary<Action> = fc.oneof(
  { weight: 4, arbitrary: fc.record({ kind: fc.constant("kill"), choice: fc.nat() }) },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant("service"),
      name,
      last: fc.integer({ min: 10, max: 40 }),
      local: fc.boolean(),
    }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("delete"), name }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("endpoints"), name, on: fc.subarray(nodes) }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("members"), others: fc.subarray(["alpha", "bravo"]) }) },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("node"),
      name: fc.constantFrom("alpha", "bravo"),
      networkUnavailable: fc.boolean(),
    }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("pass"), ms: fc.integer({ min: 1, max: 300 }) }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("quiet") }) },
)

/** The expected cluster state, computed from the actions alone. */
class Model {
  readonly services = new Map<string, ParsedService>()
  readonly endpoints = new Map<string, ServiceEndpoints>()
  readonly nodes = new Map<string, ParsedNode>(nodes.map((name) => [name, node(name)]))
  others: readonly string[] = ["alpha", "bravo"]

  wanted(): { readonly table: readonly string[]; readonly routes: readonly string[] } {
    const compiled = compileConfiguration(
      { ...nothing, ...plain, nodes: [...this.nodes.values()] },
      { nodeName: "charlie" },
    )
    if (!compiled.ok) throw new Error("the configuration is valid")
    const view = {
      nodeName: "charlie",
      snapshot: compiled.value,
      nodes: this.nodes,
      speakers: new Set(["charlie", ...this.others]),
      ignoreExcludeLoadBalancer: false,
    }
    const table = new Set<string>()
    const routes = new Set<string>()
    for (const [key, facts] of this.services) {
      const { decision } = decideService(facts, this.endpoints.get(key), view)
      if (decision.kind !== "considered") continue
      if (decision.layer2.decision.kind === "announce") for (const ip of decision.ips) table.add(ip)
      if (decision.bgp.decision.kind === "announce") {
        for (const { prefix } of decision.bgp.decision.routes) routes.add(prefix)
      }
    }
    return { table: [...table].toSorted(), routes: [...routes].toSorted() }
  }
}

async function perform(speaker: Speaker, model: Model, action: Action): Promise<void> {
  switch (action.kind) {
    case "kill":
      return killAny(speaker.system, action.choice)
    case "service": {
      const key = `default/${action.name}`
      const facts = service({
        key,
        name: action.name,
        ingress: [{ ip: ip(`192.0.2.${action.last}`) }],
        externalTrafficPolicy: action.local ? "Local" : "Cluster",
      })
      model.services.set(key, facts)
      if (!model.endpoints.has(key)) model.endpoints.set(key, { ...endpoints("alpha"), key })
      return put(speaker.cluster, action.name, facts.ingress[0]?.ip ?? "", facts)
    }
    case "delete":
      model.services.delete(`default/${action.name}`)
      return speaker.cluster.deleteService(`default/${action.name}`)
    case "endpoints": {
      const facts = { ...endpoints(...action.on), key: `default/${action.name}` }
      model.endpoints.set(facts.key, facts)
      return speaker.cluster.putEndpoints(facts)
    }
    case "members":
      model.others = action.others
      return speaker.memberStates(model.others)
    case "node": {
      const facts = node(action.name, { networkUnavailable: action.networkUnavailable })
      model.nodes.set(action.name, facts)
      return speaker.cluster.putNode(facts)
    }
    case "pass":
      return speaker.pass(action.ms)
    case "quiet":
      return speaker.quiet()
  }
}

test("the threads converge after any crashes, and an unchanged Service never flaps", async (t) => {
  const numRuns = isNightly ? 200 : 40
  let updates = 0
  await fc.assert(
    fc.property(
      fc.array(action, { minLength: 10, maxLength: 80 }),
      fc.option(fc.nat(), { nil: undefined }),
      async (actions, seed) => {
        const harness = await speaker(seed === undefined ? {} : { seed })
        const model = new Model()
        const key = "default/steady"
        const steady = service({ key, name: "steady", externalTrafficPolicy: "Local", ingress: [{ ip: "192.0.2.9" }] })
        model.services.set(key, steady)
        model.endpoints.set(key, { ...endpoints("charlie"), key })
        await harness.change((cluster) => {
          cluster.putService(steady)
          cluster.putEndpoints({ ...endpoints("charlie"), key })
        })
        harness.memberStates(model.others)
        await harness.quiet()
        const [tables, routes] = [harness.layer2.flatMap(tablesAfter).length, harness.bgp.flatMap(peersAfter).length]

        for (const each of actions) await perform(harness, model, each)
        await harness.pass(30_000)
        harness.memberStates(model.others)
        await harness.quiet()

        const wanted = model.wanted()
        assert.deepEqual(harness.addresses(), wanted.table)
        assert.deepEqual(
          harness.peers()?.map(({ routes }) => routes.flatMap(({ prefixes }) => prefixes).toSorted()),
          [wanted.routes],
        )
        for (const message of harness.layer2.flatMap(tablesAfter).slice(tables)) {
          updates++
          assert.ok(message.entries.some(({ ip }) => ip === "192.0.2.9"))
        }
        for (const peers of harness.bgp.flatMap(peersAfter).slice(routes)) {
          assert.ok(peers.every(({ routes }) => routes.some(({ prefixes }) => prefixes.includes("192.0.2.9/32"))))
        }
        await harness.system.stop()
      },
    ),
    { numRuns },
  )
  t.log(`${updates} tables`)
  t.true(updates > 2.5 * numRuns, "the property saw tables")
})
