import { formatElapsed } from "../../common/elapsed.ts"
import { icmpReasons } from "../../protocols/tcp/answer.ts"
import type { Advice, DiagnosisFinding } from "../diagnosis.ts"
import type { DiagnosisInput, NodeSession } from "../input.ts"
import { getObservation } from "../checks.ts"
import {
  classifyLastAttempt,
  classifyNotification,
  type SessionErrorCause,
  type SessionCause,
  describeSessionDown,
} from "../session-error.ts"
import { listServiceAddresses, pluralize, describeUnreachable } from "../text.ts"

type SessionFinding = SessionCause & Partial<Pick<DiagnosisFinding, "evidence" | "candidates" | "fix" | "commands">>

/** Builds the finding for a Service whose BGP sessions are all down. The cause is derived from `firstSession` alone. */
export function explainSessionsDown(input: DiagnosisInput, firstSession: NodeSession): DiagnosisFinding {
  const { sessions = [], nowMs, installNamespace, announced } = input
  const probed = getObservation(input, firstSession.node, "sessions")?.sessions.find(
    ({ peer }) => peer === firstSession.peer,
  )
  const session = { ...firstSession, ...probed }
  const { node, peer, lostMs, lastError } = session
  const edit = `kubectl -n ${installNamespace} edit bgppeer ${peer}`
  const reported = classifyNotification(firstSession) ?? classifyLastAttempt(firstSession)
  const finding: SessionFinding = (reported.cause === "bgp-session-down"
    ? explainAttempts(session, edit)
    : undefined) ?? {
    ...reported,
    ...buildAdvice(edit)[reported.cause],
  }
  const since = lostMs === undefined ? "" : ` (lost ${formatElapsed(nowMs - lostMs)} ago)`
  return {
    fix: [],
    commands: [{ run: `troupe status bgp ${peer}` }],
    ...finding,
    effect:
      announced.layer2 === undefined
        ? describeUnreachable(input.service.key, listServiceAddresses(input))
        : `${input.service.key} is announced by layer 2, but not by BGP`,
    measured: `0 of ${pluralize(sessions.length, "BGP session")} established${since}`,
    reason: describeSessionDown(session, finding),
    evidence: [
      ...(finding.evidence ?? []),
      ...describePasswordChange(session, nowMs),
      ...(lastError === undefined ? [] : [`Last error on ${node}: ${lastError}`]),
    ],
  }
}

/** Builds the diagnosis "no BGP session is up" when the session states are unavailable, for example because of RBAC. */
export const explainDownCondition = (
  input: DiagnosisInput,
  /** The message of the Service's `Reachable` condition, which says why the BGP sessions are down. */
  conditionMessage: string,
): DiagnosisFinding => ({
  cause: "bgp-session-down",
  certainty: "probable",
  effect: describeUnreachable(input.service.key, listServiceAddresses(input)),
  reason: conditionMessage.slice(conditionMessage.indexOf(": ") + 2),
  measured: "the speakers report that no BGP session is established",
  fix: [{ text: "Show the sessions", run: "troupe status bgp" }],
})

const soonMs = 180_000

function describePasswordChange(
  { node, peer, passwordChangedMs, lostMs }: NodeSession,
  nowMs: number,
): readonly string[] {
  if (passwordChangedMs === undefined) return []
  const beforeMs = lostMs === undefined ? Number.NaN : lostMs - passwordChangedMs
  const change = `The password for ${peer} changed on ${node} ${formatElapsed(nowMs - passwordChangedMs)} ago.`
  const suspicion = "The BGP session was lost soon after the password changed, so the new password may be the cause."
  return [beforeMs >= 0 && beforeMs < soonMs ? `${change} ${suspicion}` : change]
}

const buildAdvice = (run: string): Record<SessionErrorCause, Pick<SessionFinding, "candidates" | "fix">> => ({
  "bgp-wrong-as": {
    fix: [
      { text: "Set myASN to the AS number that the router expects, and peerASN to the router's own AS number", run },
    ],
  },
  "bgp-shut-down-by-router": { fix: [{ text: "Enable the node's BGP neighbor entry on the router" }] },
  "bgp-refused-by-router": {
    candidates: [
      {
        text: "The router has no BGP neighbor configured for the node's source address",
        run: "kubectl get nodes -o wide",
      },
      {
        text: "Another BGP daemon on the node, such as Calico, already has a session with the router. To confirm, check which programs on the node are connected to TCP port 179",
        run: "ss -tnp dport = :179",
      },
      { text: "The router delays new sessions after an error. Check its log" },
    ],
  },
  "bgp-not-agreed": {
    fix: [{ text: "Compare the router ID, hold time and address families with the router's configuration", run }],
  },
  "bgp-hold-timer": {
    candidates: [
      { text: "Packets between the node and the router are lost, or their MTUs differ" },
      { text: "The router may be overloaded. If so, increase holdTime", run },
    ],
  },
  "bgp-port-closed": {
    candidates: [
      { text: "BGP is not running on the router, or a firewall rejects the port" },
      { text: "peerAddress or peerPort is wrong", run },
    ],
  },
  "bgp-session-down": {
    fix: [{ text: "Check the router's log, and compare the BGPPeer with the router's configuration", run }],
  },
})

/** Uses the results of test connections to explain why a BGP session is down. The tests use neither TCP MD5 nor TCP-AO. */
function explainAttempts(session: NodeSession, edit: string): SessionFinding | undefined {
  const { node, attempts, port = 179, address, vrf, authentication = "none" } = session
  if (attempts === undefined) return undefined
  const [plain, other, closed] = [attempts.unsigned, attempts.fromOtherAddress, attempts.toClosedPort].map((attempt) =>
    "observation" in attempt ? attempt.observation.outcome : attempt.error.reason,
  )
  const icmp = "observation" in attempts.unsigned ? attempts.unsigned.observation.unreachable : undefined
  const hasPassword = authentication !== "none"
  const buildProbableFinding = (
    cause: SessionFinding["cause"],
    reason: string,
    evidence: string,
    ...candidates: readonly Advice[]
  ): SessionFinding => ({ cause, certainty: "probable", reason, evidence: [evidence], candidates })
  const firewall = {
    text: `A firewall blocks TCP port ${port}. To confirm, check on the router that no packets arrive`,
    run: `tcpdump -ni any tcp port ${port}`,
  }
  const password = {
    text: "The BGP passwords differ, perhaps by a trailing line break, or only one side has a password. On a Linux router, check for rejected TCP segments",
    run: "nstat -az | grep -E 'MD5|TCPAO'",
  }
  const wrongAddress = { text: "peerAddress is wrong", run: edit }
  if (plain === "no-route")
    return {
      cause: "bgp-no-route-to-router",
      reason: `${node} has no route to the router${vrf === undefined ? "" : ` in VRF ${vrf}`}`,
      fix: [
        { text: "Correct peerAddress or vrf in the BGPPeer, or add a route to the router on the nodes", run: edit },
      ],
      commands: [{ text: `On ${node}`, run: `ip route get ${address}${vrf === undefined ? "" : ` vrf ${vrf}`}` }],
    }
  if (icmp !== undefined) {
    const evidence = `${icmp.by} replies with an ICMP error (${icmp.reason}).`
    return icmp.reason === icmpReasons.prohibited || icmp.reason === icmpReasons.portClosed
      ? buildProbableFinding("bgp-filtered", `a firewall blocks TCP port ${port}`, evidence, firewall)
      : buildProbableFinding(
          "bgp-no-route-to-router",
          "a gateway on the path has no route to the BGP peer",
          evidence,
          wrongAddress,
        )
  }
  if (plain === "refused")
    return { ...classifyLastAttempt({ port, lastError: "refused" }), ...buildAdvice(edit)["bgp-port-closed"] }
  if (plain === "accepted" && hasPassword)
    return buildProbableFinding(
      "bgp-password-unexpected",
      "the router is not configured to use a password",
      `The BGPPeer has a password, but ${address} accepts connections from ${node} without TCP MD5 or TCP-AO.`,
      password,
    )
  if (plain !== "silent" && plain !== "no-neighbor") return undefined
  if (closed !== "refused" && closed !== "accepted" && other !== "accepted") {
    const down = {
      text: "The router or the link to it is down",
      run: `ping ${vrf === undefined ? "" : `-I ${vrf} `}${address}`,
    }
    const filters = plain === "silent" ? [firewall, password] : []
    return buildProbableFinding(
      "bgp-router-silent",
      `${node} cannot reach the peer router`,
      `${node} got no reply from the router ${address} on BGP port ${port} or on another TCP port.`,
      down,
      wrongAddress,
      ...filters,
    )
  }
  const evidence = `The router ${address} is reachable, but does not answer connection attempts from ${node} to port ${port}.`
  if (hasPassword && other !== "silent")
    return buildProbableFinding("bgp-wrong-password", "the BGP password is wrong", evidence, password, firewall)
  if (other === "accepted")
    return buildProbableFinding("bgp-password-missing", "the router expects a password", evidence, password, firewall)
  return buildProbableFinding("bgp-filtered", `a firewall blocks TCP port ${port}`, evidence, firewall, password)
}
