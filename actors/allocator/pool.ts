import { isDeepStrictEqual } from "node:util"
import type { Pool } from "../../config/snapshot.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import { handlePoolRequest } from "../../decisions/allocation/allocation-table.ts"
import type { AllocatorInternalMessage, PoolMessage } from "./messages.ts"
import { PoolAllocator, type PoolCounters } from "../../decisions/allocation/pool-allocator.ts"

export interface PoolActorConfig {
  readonly pool: Pool
  readonly allocator: ActorRef<AllocatorInternalMessage>
}

interface PoolState {
  readonly allocator: ActorRef<AllocatorInternalMessage>
  readonly addresses: PoolAllocator
  /**
   * True if the pool may assign free addresses. False until the existing addresses of all Services are marked as in
   * use.
   */
  readonly mayAllocate: boolean
  /** The address usage counters that were last sent to the allocator. */
  readonly lastSent: PoolCounters
}

/** Owns the addresses of one IPAddressPool. */
export const poolActor: Actor<PoolActorConfig, PoolState, PoolMessage> = {
  kind: "pool",
  start({ pool, allocator }, context) {
    const addresses = new PoolAllocator(pool)
    const state: PoolState = { allocator, addresses, mayAllocate: false, lastSent: addresses.getCounters() }
    // Tell the allocator that this pool's actor has started.
    // After a restart, the pool has forgotten which addresses are in use, so the allocator must register them again.
    context.send(allocator, { kind: "pool-started", pool: pool.name, incarnation: context.self })
    return sendCounters(state, context)
  },
  receive(state, message, context) {
    switch (message.kind) {
      case "start-allocating":
        // The allocator has registered all addresses that are in use, so this pool may now assign the free ones. A
        // restart loses those registrations. So the allocator addresses `start-allocating` to one run of this actor,
        // and a restarted actor never gets an old one.
        return { ...state, mayAllocate: true }
      case "reserve":
        state.addresses.reserve(message.claims)
        return state
      case "mark-in-use": {
        const response = state.addresses.assign(message.sharing, message.addresses)
        context.send(message.replyTo, { kind: "response", response })
        return sendCountersIfChanged(state, context)
      }
      case "request": {
        if (!state.mayAllocate) {
          context.send(message.replyTo, { kind: "not-ready" })
          return state
        }
        const response = handlePoolRequest(state.addresses, message.request)
        context.send(message.replyTo, { kind: "response", response })
        return sendCountersIfChanged(state, context)
      }
      case "release":
        state.addresses.release(message.key)
        return sendCountersIfChanged(state, context)
      default:
        return message satisfies never
    }
  },
}

function sendCountersIfChanged(state: PoolState, context: ActorContext<PoolMessage>): PoolState {
  const counters = state.addresses.getCounters()
  return isDeepStrictEqual(counters, state.lastSent) ? state : sendCounters({ ...state, lastSent: counters }, context)
}

function sendCounters(state: PoolState, context: ActorContext<PoolMessage>): PoolState {
  const pool = state.addresses.pool.name
  context.send(state.allocator, { kind: "pool-counters", pool, counters: state.lastSent })
  return state
}
