import { shell } from "../../common/plain-text.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import {
  buildFailedCheck,
  buildPassedCheck,
  buildUnknownCheck,
  buildUntestableCheck,
  getObservation,
} from "../checks.ts"
import {
  countConnections,
  describeMachine,
  expectsAnswer,
  explainNoConnection,
  findSighting,
  getNeighborMac,
  isDnsPort,
  isOnLink,
  isSameTarget,
  listClientPorts,
  listConnections,
  listSightings,
  type Sighting,
} from "../connections.ts"
import type { CauseExplanation, ServiceCheck } from "../diagnosis.ts"
import type { ClientConnection, ClientTarget, DiagnosisInput } from "../input.ts"
import type { ProbePlan } from "../plan.ts"
import { isSourceAllowed, listNodeInterfaces } from "../subnets.ts"
import {
  deduplicate,
  describeShare,
  describeUnreachable,
  formatList,
  formatPorts,
  getFamilyName,
  listServiceAddresses,
} from "../text.ts"
import {
  explainLostReply,
  explainLostRequest,
  explainNoForwarding,
  explainSilentDns,
  explainSomeFailures,
  explainStall,
  explainUnserved,
  explainWrongNode,
  findMacOwner,
} from "./client-causes.ts"
import { explainOtherHost } from "./conflicts.ts"
import { explainExcludedClient } from "./ingress.ts"
import { collectRouterProbes } from "./routes.ts"

/** A connection of the command, with what a node saw of it. */
interface Attempt {
  readonly made: ClientConnection
  readonly seen: Sighting | undefined
}

/** Judges the command's own connections to each port, by what both of their ends saw. */
export function checkConnections(input: DiagnosisInput, plan: ProbePlan): readonly ServiceCheck[] {
  const ports = listClientPorts(input)
  if (ports.length === 0) return [{ result: "not-applicable", message: "the Service has no TCP or UDP port" }]
  return listServiceAddresses(input).flatMap((address) => {
    const obstacle = explainNoConnection(input, address)
    if (obstacle !== undefined) return buildUntestableCheck({ address }, ["client"], obstacle)
    if (isUnrouted(input, address)) {
      const message = `${describeMachine(input)} has no route to ${address}`
      return { ...buildUntestableCheck({ address }, ["family", getFamilyName(address)], message), isUnrouted: true }
    }
    const targets = ports.map(({ protocol, port }) => ({ address, protocol, port }))
    return targets.flatMap((target) => [...checkPort(input, plan, target), ...checkCoverage(input, plan, target)])
  })
}

/** Names the gap of a port that got fewer connections than its paths need. */
function checkCoverage(input: DiagnosisInput, plan: ProbePlan, target: ClientTarget): readonly ServiceCheck[] {
  const series = listConnections(input).filter((made) => isSameTarget(made, target))
  const reason = series.find(({ stoppedBy }) => stoppedBy)?.stoppedBy
  if (reason === undefined || series.length >= countConnections(input, plan, target)) return []
  const port = formatPorts([target])
  return [buildUntestableCheck(target, [reason, port], `the test of ${port} ended early`)]
}

const noRouteErrors = ["ENETUNREACH", "EHOSTUNREACH", "EADDRNOTAVAIL", "EAFNOSUPPORT"]

/** Many machines lack IPv6. One that lacks IPv4 is taken to be offline, unless it can send to the other address. */
function isUnrouted(input: DiagnosisInput, address: string): boolean {
  const all = listConnections(input)
  const own = all.filter((made) => made.address === address)
  const hasNoRoute = own.length > 0 && own.every(({ source, error = "" }) => !source && noRouteErrors.includes(error))
  return hasNoRoute && (address.includes(":") || all.some(({ source }) => source !== undefined))
}

function checkPort(input: DiagnosisInput, plan: ProbePlan, target: ClientTarget): readonly ServiceCheck[] {
  const all = listConnections(input)
    .filter((made) => isSameTarget(made, target))
    .map((made) => ({ made, seen: findSighting(input, made) }))
  if (all.length === 0) return [buildUnknownCheck(target, `no client has tried ${formatPorts([target])}`)]
  const { served = [], failed = [] } = Object.groupBy(all, (attempt) =>
    attempt.made.outcome === "accepted" && !isStalled(input, attempt) ? "served" : "failed",
  )
  const checks = checkServed(input, plan, target, served)
  const sample = failed.find(({ seen }) => seen !== undefined) ?? failed[0]
  if (sample === undefined) return checks
  const check = checkFailed(input, plan, target, sample, served.length > 0)
  if (served.length === 0 || check.finding === undefined) return [...checks, check]
  const nodes = deduplicate(failed.flatMap(({ seen }) => seen?.node ?? [])).toSorted()
  const isUnserved = ["node-drops-traffic", "node-refuses-traffic", "dns-unanswered"].includes(check.finding.cause)
  const finding = {
    ...check.finding,
    ...(isUnserved && explainSomeFailures(input, target, nodes.length > 0 ? nodes : plan.announcers)),
    isPartial: true,
    effect: describeShare(input.service.key, target.address, failed.length, all.length),
    measured: `for ${failed.length} of ${all.length} connections, ${check.message}`,
  }
  return [...checks, { ...check, message: finding.measured, finding }]
}

const hasWatched = (input: DiagnosisInput, node: string): boolean =>
  getObservation(input, node, "handshakes")?.omitted === 0

/** Returns true if every announcing node watched, and no node saw anything that could be this connection. */
const isUnseen = (input: DiagnosisInput, { announcers }: ProbePlan, connection: ClientConnection): boolean =>
  !input.announced.isStandIn &&
  announcers.every((node) => hasWatched(input, node)) &&
  listSightings(input, connection).length === 0

/** Returns true if the server still waits for the client's ACK, or if something before the node has reset the connection. */
function isStalled(input: DiagnosisInput, { made: { ending, source }, seen }: Attempt): boolean {
  if (ending === "answered" || !seen?.reply?.accepted || !hasWatched(input, seen.node)) return false
  // Behind a NAT that changes ports, a handshake that is still open may be another client's.
  return ending === "reset" ? !seen.closed && seen.sourcePort === source?.port : seen.waiting === true
}

/** Returns one passed check for each node that served a connection, and the first doubt. */
function checkServed(
  input: DiagnosisInput,
  plan: ProbePlan,
  target: ClientTarget,
  served: readonly Attempt[],
): readonly ServiceCheck[] {
  const [first] = served
  if (first === undefined) return []
  const { address } = target
  const mac = getNeighborMac(input, first.made)
  // An XDP program takes a packet before a watch can see it. The MAC then tells where it went.
  const owner = findMacOwner(input, mac)
  const announcer = plan.announcers.find((name) => name === owner)
  if (target.protocol === "UDP") {
    const request = isDnsPort(target) ? "a DNS query" : "an empty datagram"
    const replied = `${describeMachine(input)} gets a reply to ${request} on ${formatPorts([target])}`
    // No node watches for a query. Without a TCP port, only the MAC tells who has replied.
    const hasTcp = input.service.ports.some((one) => one.protocol === "TCP")
    const hasMacs = plan.announcers.every((name) => listNodeInterfaces(input, name).length > 0)
    if (!mac || owner !== undefined || hasTcp || !hasMacs)
      return [buildPassedCheck(omitUndefined({ ...target, node: announcer }), replied)]
    const { candidates = [] } = explainOtherHost(input, address, mac)
    return [buildUnknownCheck(target, `${replied}, but from MAC ${mac}, which no announcing node has`, { candidates })]
  }
  const connects = `${describeMachine(input)} connects to ${formatPorts([target])}`
  const getNode = ({ seen }: Attempt) => seen?.node ?? announcer
  if (served.some((attempt) => !getNode(attempt) && isUnseen(input, plan, attempt.made))) {
    const measured = `${connects}, but no announcing node saw it`
    const hasAllMacs = input.nodes.keys().every((name) => listNodeInterfaces(input, name).length > 0)
    if (mac && hasAllMacs && owner === undefined) {
      const effect = `${input.service.key} is unreliable at ${address}`
      return [buildFailedCheck(target, { ...explainOtherHost(input, address, mac), effect, measured })]
    }
    const candidates = [
      { text: `Something else answers at ${address}${mac ? ` (MAC ${mac})` : ""}, such as a proxy or another host` },
      { text: "An old route or neighbor entry leads to a node that does not announce the address" },
    ]
    return [buildUnknownCheck(target, measured, { candidates })]
  }
  const located = served.filter(getNode)
  if (located.length === 0) return [buildUnknownCheck(target, `${connects}, but no node could confirm it`)]
  const open = located.filter(({ made, seen }) => made.ending !== "silent" || seen?.closed)
  if (open.length === 0) {
    const candidates = [{ text: 'A stateful firewall does not see the replies, and drops later packets as "invalid"' }]
    return [
      buildUnknownCheck(target, `${connects}, but nothing shows that more than its first packet arrives`, {
        candidates,
      }),
    ]
  }
  const byNode = new Map(open.map((attempt) => [getNode(attempt) ?? "", attempt.seen?.source]))
  const source = open.find(({ made, seen }) => seen && seen.source !== made.source?.address)?.seen?.source
  const times = open.length > 1 ? ` ${open.length === 2 ? "twice" : `${open.length} times`}` : ""
  const message = `${connects}${times} on ${formatList([...byNode.keys()].sort())}${source ? `, probably as ${source}` : ""}`
  return [...byNode].map(([node, client]) => buildPassedCheck(omitUndefined({ ...target, node, client }), message))
}

/** The Service may be fine, but a machine that gets no answer never gets exit code 0. */
const reportUnreached = (
  target: ClientTarget,
  message: string,
  { candidates = [], fix = [] }: Partial<CauseExplanation> = {},
): ServiceCheck => ({ ...buildUnknownCheck(target, message, { candidates, fix }), isUnreached: true })

/** Lists the routers, if the nodes' probes of this port get through none of them. */
function listBlockedRouters(input: DiagnosisInput, plan: ProbePlan, target: ClientTarget): readonly string[] {
  const probes = collectRouterProbes(input, plan)
    .flatMap((router) => router.probes)
    .filter(
      (probe) => isSameTarget(probe, target) && probe.source !== undefined && isSourceAllowed(input, probe.source),
    )
  const isBlocked = probes.every(({ outcome }) => outcome === "silent" || outcome === "unreachable")
  return isBlocked && target.protocol === "TCP" ? deduplicate(probes.map(({ peer }) => peer)) : []
}

/** Returns true if only nodes that do not announce the address saw the connection. */
const isMisdirected = (input: DiagnosisInput, connection: ClientConnection): boolean => {
  const { layer2, bgp, isStandIn } = input.announced
  const isAnnouncer = ({ node }: Sighting) => node === layer2?.node || bgp.some((route) => route.node === node)
  return !isStandIn && !listSightings(input, connection).some(isAnnouncer)
}

/** @param hasWay True if other connections to this port were served. */
function checkFailed(
  input: DiagnosisInput,
  plan: ProbePlan,
  target: ClientTarget,
  { made, seen }: Attempt,
  hasWay: boolean,
): ServiceCheck {
  const { address, protocol, outcome, error, source } = made
  const [machine, port] = [describeMachine(input), formatPorts([target])]
  if (source === undefined) return reportUnreached(target, `${machine} cannot send to ${address} (${error})`)
  const isNeighbor = isOnLink(input, made)
  // Behind a NAT, only a node knows the source that counts.
  const from = seen?.source ?? (isNeighbor ? source.address : undefined)
  if (from !== undefined && !isSourceAllowed(input, from))
    return reportUnreached(target, `loadBalancerSourceRanges excludes ${from}`, explainExcludedClient(input, from))
  const routers = seen === undefined && !hasWay ? listBlockedRouters(input, plan, target) : []
  const symptom = `${port} ${outcome === "accepted" ? "opens" : outcome === "silent" ? "times out" : `fails with ${error}`}`
  function fail(detail: string, cause: CauseExplanation): ServiceCheck {
    const measured = `${symptom} from ${machine} (${source?.address}), ${detail}`
    // From another subnet, only a second witness shows that the fault is not in this machine's own network.
    if (!seen && !isNeighbor && !hasWay && routers.length === 0) return reportUnreached(target, measured, cause)
    return buildFailedCheck(omitUndefined({ ...target, node: seen?.node }), {
      effect: `${describeUnreachable(input.service.key, [address])} from ${machine}`,
      measured,
      certainty: "probable",
      commands: [{ text: `On ${seen?.node ?? "the announcing nodes"}`, run: shell`tcpdump -ni any host ${address}` }],
      ...cause,
    })
  }
  if (isDnsPort(target)) return fail("and the DNS query gets no reply", explainSilentDns(input, made))
  const packet = protocol === "TCP" ? "the SYN" : "the datagram"
  const isQuiet = !expectsAnswer(target) && outcome === "silent"
  if (seen === undefined) {
    // An XDP program hides a datagram from the watch, and some firewalls drop only empty ones.
    if (isQuiet && isUnseen(input, plan, made))
      return reportUnreached(
        target,
        `no announcing node sees an empty datagram from ${machine} to ${port}`,
        explainLostRequest(input, plan, made),
      )
    if (isQuiet) return buildUntestableCheck(target, ["udp", port], `the nodes cannot tell whether ${packet} arrives`)
    if (routers.length > 0)
      return fail(`as do the nodes' probes through ${formatList(routers)}`, explainNoForwarding(address, routers))
    if (isUnseen(input, plan, made))
      return fail(`and no announcing node sees ${packet}`, explainLostRequest(input, plan, made))
    return fail(`and the nodes cannot tell whether ${packet} arrives`, {
      cause: "client-cannot-connect",
      reason: symptom,
      fix: [],
    })
  }
  if (outcome === "accepted")
    return fail(`but the server behind ${seen.node} never gets the client's ACK`, explainStall(input, seen, made))
  if (seen.reply?.accepted)
    return fail(
      `and the reply leaves ${seen.node} by ${seen.reply.interface}`,
      explainLostReply(input, seen, seen.reply.interface),
    )
  const arrives = `arrives on ${seen.interface} of ${seen.node}`
  // With the policy Cluster, or with an endpoint of its own, any node forwards a datagram.
  const canServe =
    input.service.externalTrafficPolicy !== "Local" || input.endpoints.some(({ nodeName }) => nodeName === seen.node)
  if (isMisdirected(input, made) && !(isQuiet && canServe))
    return fail(`and ${packet} ${arrives}`, explainWrongNode(input, plan, seen, made))
  if (!isQuiet) return fail(`and ${packet} ${arrives}`, explainUnserved(input, seen, made))
  const message = `a datagram from ${machine} to ${port} ${arrives}, and no ICMP error returns`
  return { ...buildPassedCheck({ ...target, node: seen.node, client: seen.source }, message), isOneWay: true }
}
