import type {
  KernelRoute,
  KernelRoutingApi,
  KernelRoutingRule,
  RouteLookupResult,
  RoutingChange,
} from "../common/host-network.ts"
import { errno, addressFamily, messageFlag, netlinkType, routeType } from "./linux.ts"
import { readNetlinkError, splitNetlinkMessages } from "./netlink.ts"
import {
  decodeRoute,
  decodeRule,
  readFailedSequenceNumber,
  encodeRouteLookup,
  setSequenceNumber,
  readOutputInterface,
  encodeRouteDump,
  encodeRouteRequest,
  encodeRuleDump,
  encodeRuleRequest,
} from "./netlink-routes.ts"
import {
  queryNetlink,
  netlinkBufferBytes,
  dumpNetlink,
  enableStrictChecking,
  withNetlinkSocket,
} from "./netlink-socket.ts"
import { syscallSuccess, type SyscallResult, syscallError } from "./outcome.ts"
import { getInterfaceIndex, receiveFromSocket, sendOnSocket } from "./system-calls.ts"

/** Creates a synchronous API for kernel routes and rules. `protocol` tags the ones it adds, like `proto` in `ip route`. */
export const createKernelRoutingApi = (protocol: number): KernelRoutingApi => ({
  listOwned: () => listOwned(protocol),
  apply: (changes) => apply(changes, protocol),
  reach,
})

/** The maximum number of route and rule changes per netlink datagram. Their error replies must all fit the receive buffer. */
const batchSize = 128

function listOwned(protocol: number): ReturnType<KernelRoutingApi["listOwned"]> {
  return withNetlinkSocket((fd) => {
    enableStrictChecking(fd)
    const routes: KernelRoute[] = []
    const rules: KernelRoutingRule[] = []
    for (const family of [addressFamily.ipv4, addressFamily.ipv6]) {
      const familyRoutes = dumpNetlink(fd, encodeRouteDump(family, protocol), netlinkType.newRoute, decodeRoute)
      if (!familyRoutes.ok) return familyRoutes
      const familyRules = dumpNetlink(fd, encodeRuleDump(family), netlinkType.newRule, decodeRule)
      if (!familyRules.ok) return familyRules
      for (const { protocol: owner, type: _, ...route } of familyRoutes.value)
        if (owner === protocol) routes.push(route)
      for (const { protocol: owner, ...rule } of familyRules.value) if (owner === protocol) rules.push(rule)
    }
    return { ok: true, value: { routes, rules } }
  })
}

function apply(changes: readonly RoutingChange[], protocol: number): readonly SyscallResult<void>[] {
  const outcomes: SyscallResult<void>[] = []
  for (let at = 0; at < changes.length; at += batchSize) {
    const batch = changes.slice(at, at + batchSize)
    const result = withNetlinkSocket((fd) => applyBatch(fd, batch, protocol))
    outcomes.push(...(result.ok ? result.value : batch.map(() => result)))
  }
  return outcomes
}

/** Sends route and rule changes in one netlink datagram. The kernel processes them synchronously and reports only failures. */
function applyBatch(
  fd: number,
  batch: readonly RoutingChange[],
  protocol: number,
): SyscallResult<readonly SyscallResult<void>[]> {
  const requests = batch.map((change, i) => {
    const request = encodeChange(change, protocol)
    return request === undefined ? undefined : setSequenceNumber(request, i)
  })
  const bytes = Buffer.concat(requests.filter((request) => request !== undefined))
  const sent = bytes.length === 0 ? 0 : sendOnSocket(fd, bytes, bytes.length, messageFlag.noSignal)
  if (sent < 0) return syscallError("cannot change routes", sent)
  const failed = readFailures(fd)
  if (!failed.ok) return failed
  const outcomes = batch.map((change, i) => {
    const result = requests[i] === undefined ? errno.invalid : (failed.value.get(i) ?? 0)
    const alreadyAppliedCodes = change.kind === "set-rule" ? [errno.exists] : [errno.noProcess, errno.noEntry]
    const isHarmless = change.kind !== "set-route" && alreadyAppliedCodes.some((code) => code === result)
    return result === 0 || isHarmless ? syscallSuccess : syscallError(describeChange(change), result)
  })
  return { ok: true, value: outcomes }
}

/** Reads the pending netlink error replies, and returns them by the sequence number of the failed request. */
function readFailures(fd: number): SyscallResult<ReadonlyMap<number, number>> {
  const found = new Map<number, number>()
  const buffer = new Uint8Array(netlinkBufferBytes)
  for (;;) {
    const length = receiveFromSocket(fd, buffer, netlinkBufferBytes, messageFlag.doNotWait)
    if (length === errno.intr) continue
    if (length === errno.again) return { ok: true, value: found }
    if (length < 0) return syscallError("cannot change routes", length)
    for (const { type, body } of splitNetlinkMessages(buffer.subarray(0, length))) {
      if (type === netlinkType.error) found.set(readFailedSequenceNumber(body), readNetlinkError(body))
    }
  }
}

function encodeChange(change: RoutingChange, protocol: number): Uint8Array | undefined {
  switch (change.kind) {
    case "set-route":
      return encodeRouteRequest("set", change.route, protocol)
    case "remove-route":
      return encodeRouteRequest("remove", change.route, protocol)
    case "set-rule":
      return encodeRuleRequest("set", change.rule, protocol)
    case "remove-rule":
      return encodeRuleRequest("remove", change.rule, protocol)
  }
}

function describeChange(change: RoutingChange): string {
  const operation = change.kind.startsWith("set") ? "cannot set" : "cannot remove"
  return "route" in change
    ? `${operation} route ${change.route.prefix} in table ${change.route.table}`
    : `${operation} rule from ${change.rule.from} lookup ${change.rule.table}`
}

function reach(address: string, device?: string): SyscallResult<RouteLookupResult> {
  const index = device === undefined ? undefined : getInterfaceIndex(device)
  const operation = `cannot look up the route to ${address}`
  if (index !== undefined && index <= 0) return syscallError(`${operation} by "${device}"`, errno.noDevice)
  const request = encodeRouteLookup(address, index)
  if (request === undefined) return syscallError(operation, errno.invalid)
  return withNetlinkSocket((fd) => {
    const answer = queryNetlink(fd, request, netlinkType.newRoute, operation)
    return answer.ok ? decodeLookupResult(answer.value, address) : answer
  })
}

function decodeLookupResult(body: DataView, address: string): SyscallResult<RouteLookupResult> {
  const route = decodeRoute(body)
  const [hop] = route?.nextHops ?? []
  const out = readOutputInterface(body)
  if (route?.type === routeType.local) {
    return { ok: false, error: { code: "EADDRINUSE", message: `${address} is an address of this host` } }
  }
  if (route?.type !== routeType.unicast || (hop === undefined && out === undefined)) {
    return { ok: false, error: { code: "EHOSTUNREACH", message: `there is no route to ${address}` } }
  }
  return { ok: true, value: hop === undefined ? { interfaceIndex: out ?? 0 } : hop }
}
