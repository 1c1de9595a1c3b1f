import { isDeepStrictEqual } from "node:util"
import type { KernelRoute, KernelRoutingApi, KernelRoutingRule, RoutingChange } from "../../common/host-network.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { err, ok } from "../../common/result.ts"
import { isIpv6LinkLocal } from "../../protocols/ip.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import {
  type PolicyRoutingSources,
  diffKernelState,
  type KernelRoutingPlan,
  maxRoutingRules,
  type PeerImports,
  planKernelRoutes,
  type NextHopResolver,
  toRouteKey,
  toRuleKey,
} from "./kernel-plan.ts"
import type { KernelRouteSyncStatus } from "./messages.ts"

export interface KernelRoutesConfig {
  readonly parent: ActorRef<KernelRoutesEvent>
}

export interface KernelRoutesEvent {
  readonly kind: "kernel"
  readonly report: KernelRouteSyncStatus
}

export type KernelRoutesMessage =
  /** Sets the complete list of imported BGP routes and policy routing rules that the kernel should have. */
  | {
      readonly kind: "desired"
      readonly importedRoutes: readonly PeerImports[]
      readonly sourcePolicies: readonly PolicyRoutingSources[]
    }
  | { readonly kind: "reconcile" }
  | { readonly kind: "more" }
  | { readonly kind: "verify" }

/** The state of the kernel routes actor. It is mutated in place. */
interface KernelRoutesState {
  readonly config: KernelRoutesConfig
  /** Troupe's routes and rules as last known in the kernel. Undefined if they could not be read. */
  installed: { readonly routes: Map<string, KernelRoute>; readonly rules: Map<string, KernelRoutingRule> } | undefined
  desired:
    | {
        readonly importedRoutes: readonly PeerImports[]
        readonly sourcePolicies: readonly PolicyRoutingSources[]
      }
    | undefined
  plan: KernelRoutingPlan | undefined
  pending: RoutingChange[]
  failed: number
  changed: number
  error?: string | undefined
  reported?: KernelRouteSyncStatus
}

type KernelContext = ActorContext<KernelRoutesMessage>

/** The debounce delay before routes are written to the kernel, because UPDATEs arrive in bursts. */
const debounceMs = 20
/** The number of route and rule changes in one batch, which takes a few milliseconds. BGP sessions can run between batches. */
const changesPerBatch = 512
/**
 * The interval at which the kernel's routes are read again. When an interface goes down, the kernel removes its routes
 * without a notification.
 */
const verifyEveryMs = 3_000

/** Reconciles imported routes and their policy rules with the kernel, including those that a previous process left. */
export const kernelRoutesActor: Actor<KernelRoutesConfig, KernelRoutesState, KernelRoutesMessage> = {
  kind: "kernel-routes",
  start(config, context) {
    const state: KernelRoutesState = {
      config,
      installed: undefined,
      desired: undefined,
      plan: undefined,
      pending: [],
      failed: 0,
      changed: 0,
    }
    read(state, context)
    report(state, context)
    context.timers.every("verify", verifyEveryMs, { kind: "verify" })
    return state
  },
  receive(state, message, context) {
    switch (message.kind) {
      case "desired":
        state.desired = { importedRoutes: message.importedRoutes, sourcePolicies: message.sourcePolicies }
        context.timers.debounce("reconcile", debounceMs, debounceMs, { kind: "reconcile" })
        return state
      case "reconcile":
        reconcile(state, context)
        return state
      case "more":
        applyBatch(state, context)
        return state
      case "verify":
        verify(state, context)
        return state
    }
  },
  /** Removes Troupe's routes and rules from the kernel, because they would become stale. */
  stop({ installed }, { environment }) {
    if (installed === undefined) return
    environment.routing?.apply(diffKernelState(installed, { routes: new Map(), rules: new Map() }))
  },
}

function read(state: KernelRoutesState, { environment, log }: KernelContext): void {
  const own = environment.routing?.listOwned()
  if (own === undefined) return
  if (!own.ok) return recordError(state, own.error.message, log)
  const { routes, rules } = own.value
  state.installed = {
    routes: new Map(routes.map((route) => [toRouteKey(route), route])),
    rules: new Map(rules.map((rule) => [toRuleKey(rule), rule])),
  }
}

/** Reads the routes and policy rules from the kernel again, and corrects any that differ from the desired ones. */
function verify(state: KernelRoutesState, context: KernelContext): void {
  const { plan, installed } = state
  const isIdle = plan === undefined || plan.routes.size + plan.rules.size + plan.unreachable === 0
  if (
    state.pending.length > 0 ||
    (isIdle && installed !== undefined && installed.routes.size + installed.rules.size === 0)
  )
    return
  read(state, context)
  reconcile(state, context)
}

function reconcile(state: KernelRoutesState, context: KernelContext): void {
  const { routing } = context.environment
  const { desired, installed } = state
  if (routing === undefined || desired === undefined || installed === undefined) return
  const plan = planKernelRoutes(desired.importedRoutes, desired.sourcePolicies, createResolver(routing))
  state.plan = plan
  state.failed = 0
  state.error = undefined
  state.pending = [...diffKernelState(installed, plan)].reverse()
  if (plan.unreachableError !== undefined) recordError(state, plan.unreachableError, context.log)
  if (plan.omittedRules > 0) {
    const error = `${plan.omittedRules} policy routing rules for imported BGP routes were skipped because the limit is ${maxRoutingRules}. Advertise aggregated prefixes to need fewer rules.`
    recordError(state, error, context.log)
  }
  applyBatch(state, context)
}

/** Returns a function that asks the kernel how a next hop is reached, and caches the answer for each next hop. */
function createResolver(routing: KernelRoutingApi): NextHopResolver {
  const known = new Map<string, ReturnType<NextHopResolver>>()
  return (nextHop, device) => {
    const isLinkLocal = isIpv6LinkLocal(nextHop)
    const key = isLinkLocal ? `${nextHop}%${device}` : nextHop
    const before = known.get(key)
    if (before !== undefined) return before
    const reached = routing.reach(nextHop, isLinkLocal ? device : undefined)
    const result = reached.ok
      ? ok({ gateway: reached.value.gateway ?? nextHop, interfaceIndex: reached.value.interfaceIndex })
      : err(reached.error.message)
    known.set(key, result)
    return result
  }
}

function applyBatch(state: KernelRoutesState, context: KernelContext): void {
  const { routing } = context.environment
  const { installed, pending } = state
  if (routing === undefined || installed === undefined) return
  const batch = pending.splice(-changesPerBatch).reverse()
  for (const [i, outcome] of routing.apply(batch).entries()) {
    const change = batch[i]
    if (change === undefined) continue
    if (outcome.ok) {
      state.changed++
      recordChange(installed, change)
    } else {
      state.failed++
      recordError(state, outcome.error.message, context.log)
    }
  }
  if (pending.length > 0) return context.timers.set("more", 0, { kind: "more" })
  const routes = installed.routes.size
  const rules = installed.rules.size
  if (state.changed > 0) {
    context.log.info("imported routes", { op: "import", changed: state.changed, routes, rules, failed: state.failed })
  }
  state.changed = 0
  report(state, context)
}

function recordChange(installed: NonNullable<KernelRoutesState["installed"]>, change: RoutingChange): void {
  switch (change.kind) {
    case "set-route":
      installed.routes.set(toRouteKey(change.route), change.route)
      return
    case "remove-route":
      installed.routes.delete(toRouteKey(change.route))
      return
    case "set-rule":
      installed.rules.set(toRuleKey(change.rule), change.rule)
      return
    case "remove-rule":
      installed.rules.delete(toRuleKey(change.rule))
  }
}

/** Stores and logs an error from reading or updating the kernel's routes. Only the first error is kept. */
function recordError(state: KernelRoutesState, error: string, log: KernelContext["log"]): void {
  if (state.error !== undefined) return
  state.error = error
  const { importedRoutes = [], sourcePolicies = [] } = state.desired ?? {}
  // Log nothing if no BGP peer is configured to import routes.
  if (importedRoutes.length + sourcePolicies.length === 0) return
  if (state.reported?.error !== error)
    log.error("failed to install imported routes from BGP peers in the kernel", { op: "import", error })
}

function report(state: KernelRoutesState, context: KernelContext): void {
  const { installed, plan, failed, error, config } = state
  const next: KernelRouteSyncStatus = omitUndefined({
    routes: installed?.routes.size ?? 0,
    rules: installed?.rules.size ?? 0,
    unreachable: plan?.unreachable ?? 0,
    failed,
    error,
  })
  if (isDeepStrictEqual(next, state.reported)) return
  state.reported = next
  context.send(config.parent, { kind: "kernel", report: next })
}
