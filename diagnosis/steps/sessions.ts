import { elapsed } from "../../common/elapsed.ts"
import type { Finding } from "../diagnosis.ts"
import type { Known, KnownSession } from "../known.ts"
import type { Attempt, Looked } from "../observations.ts"
import { byLastTry, byNotification, type ErrorCause, type SessionCause, withoutSession } from "../session-error.ts"
import { addressesOf, list, plural, silentAt, unique } from "../words.ts"

/** None of the BGP sessions is there that should carry the Service's routes: why not. */
export function sessionsDown(known: Known, sessions: readonly KnownSession[]): Finding {
  // Who has tried more knows more.
  const session = sessions.find(({ attempts }) => attempts !== undefined) ?? sessions[0]
  const nodes = unique(sessions.map(({ node }) => node))
  const lostMs = Math.max(...sessions.map((one) => one.lostMs ?? 0))
  const since = lostMs === 0 ? "" : `; the last one was lost ${elapsed(known.nowMs - lostMs)} ago`
  const measured = `by nobody: 0 of ${plural(sessions.length, "session")} established${since}`
  const common = { effect: silentAt(addressesOf(known)), measured }
  if (session === undefined) return { ...common, cause: "bgp-session-down", because: "no BGP session", fix: [] }
  const said = byNotification(session)
  const told: Told =
    (said && advised(known, session, said)) ??
    byAttempts(known, session, nodes) ??
    advised(known, session, byLastTry(session))
  const last = session.lastError === undefined ? [] : [`${session.node} says of ${session.peer}: ${session.lastError}`]
  return {
    ...common,
    ...told,
    because: withoutSession(session, told),
    why: [...(told.why ?? []), ...rekeyed(session, known.nowMs), ...last],
    see: told.see ?? [{ run: `troupe status bgp ${session.peer}` }],
  }
}

/** For a user who may not read the state of BGP sessions. The Service has a condition that says what speakers reported. */
export const saidBySpeakers = (known: Known, line: string): Finding => ({
  cause: "bgp-session-down",
  effect: silentAt(addressesOf(known)),
  because: line.slice(line.indexOf(": ") + 2),
  measured: "by nobody: the speakers report that none of them has a BGP session for its routes",
  fix: [{ text: "see what each speaker says of its sessions", run: "troupe status bgp" }],
})

/** A new password often is a wrong one. What it is stays a secret. */
function rekeyed({ node, peer, passwordChangedMs, lostMs }: KnownSession, nowMs: number): readonly string[] {
  if (passwordChangedMs === undefined) return []
  const beforeMs = lostMs === undefined ? Number.NaN : lostMs - passwordChangedMs
  const then = beforeMs >= 0 && beforeMs < soonMs ? ", and then the session was lost" : ""
  return [`${node} got another password for ${peer} ${elapsed(nowMs - passwordChangedMs)} ago${then}.`]
}

const soonMs = 180_000

type Told = SessionCause & Pick<Finding, "why" | "fix" | "see">

/** The advice for a cause that the session's last error shows. */
function advised({ home }: Known, session: KnownSession, known: SessionCause<ErrorCause>): Told {
  const { node, peer, address, state, lastError = "" } = session
  const edit = `kubectl -n ${home} edit bgppeer ${peer}`
  const addNodes = {
    text: "add the nodes as neighbours on the router, with the addresses that kubectl get nodes -o wide shows",
  }
  switch (known.cause) {
    case "bgp-wrong-as":
      return {
        ...known,
        fix: [
          {
            text: "make myASN and peerASN those that the router has for this neighbour, the other way round",
            run: edit,
          },
        ],
      }
    case "bgp-shut-down-by-router":
      return {
        ...known,
        fix: [{ text: "ask the administrator of the router: this neighbour is switched off there" }],
      }
    case "bgp-refused-by-router":
      return {
        ...known,
        ...(known.certainty === "probable" && {
          why: [
            `${address || peer} accepts the connection and closes it without a BGP message. Some routers do that for a minute or more after an error, too.`,
          ],
        }),
        fix: [addNodes],
      }
    case "bgp-not-agreed":
      return {
        ...known,
        fix: [{ text: "router ID, hold time or address families do not fit; compare with the router", run: edit }],
      }
    case "bgp-hold-timer":
      return {
        ...known,
        fix: [
          { text: "look for loss on the way, or for a router that is overloaded" },
          { text: "or make holdTime longer", run: edit },
        ],
      }
    case "bgp-port-closed":
      return {
        ...known,
        fix: [{ text: "start BGP on the router, or correct peerAddress and peerPort", run: edit }],
      }
    case "bgp-session-down":
      return {
        ...known,
        why: lastError === "" ? [`${node} says of it: ${state}, and no error yet.`] : [],
        fix: [
          {
            text: "look at the router's log, and at what the speakers know of the session",
            run: `troupe status bgp ${peer}`,
          },
        ],
      }
  }
}

const outcomeOf = (looked: Looked<Attempt> | undefined): Attempt["outcome"] | undefined =>
  looked !== undefined && "seen" in looked ? looked.seen.outcome : undefined

/** By what becomes of connections that are tried beside the session's own. */
function byAttempts({ home }: Known, session: KnownSession, nodes: readonly string[]): Told | undefined {
  const { peer, attempts, path, port = 179, address, authentication = "none" } = session
  if (attempts === undefined) return undefined
  const edit = `kubectl -n ${home} edit bgppeer ${peer}`
  const [plain, other, closed] = [attempts.unsigned, attempts.fromOtherAddress, attempts.toClosedPort].map(outcomeOf)
  const who = list(nodes)
  const isThere = closed === "refused" || closed === "accepted"
  if (path === undefined || plain === "unreachable")
    return {
      cause: "bgp-no-way-to-router",
      because: "because no route leads there",
      why: [`${who} ${nodes.length === 1 ? "has" : "have"} no way to ${address}.`],
      fix: [{ text: "correct peerAddress, or the routes of the nodes", run: edit }],
      see: [{ text: `on ${session.node}`, run: `ip route get ${address}` }],
    }
  if (plain === "refused")
    return {
      cause: "bgp-port-closed",
      because: `because nothing listens on its port ${port}`,
      why: [`${address} refuses connections to port ${port} at once.`],
      fix: [{ text: "start BGP on the router, or correct peerPort", run: edit }],
    }
  if (plain === "silent" && !isThere && other !== "accepted")
    return {
      cause: "bgp-router-silent",
      because: "because the router answers nothing at all",
      why: [`${address} answers neither on port ${port} nor on any other.`],
      fix: [
        { text: "see whether the router runs, and whether a firewall stands before it" },
        { text: "or correct peerAddress", run: edit },
      ],
      see: [{ text: `on ${session.node}`, run: `ping ${address}` }],
    }
  if (plain === "silent" && authentication !== "none" && other !== "silent")
    return {
      cause: "bgp-wrong-password",
      certainty: "probable",
      because: "probably for a wrong password",
      why: [
        `${who} ${nodes.length === 1 ? "asks" : "ask"} ${address}:${port} with ${signed(authentication)} and ${nodes.length === 1 ? "gets" : "get"} no answer, not even a refusal.`,
        ...(other === "accepted"
          ? [
              `The router is there, and it takes connections on ${port} from an address of ${session.node} that is no neighbour of its.`,
              "So it drops what the nodes sign. A wrong password does that.",
            ]
          : [
              `The router is there: it refuses other ports. A firewall that drops TCP port ${port} would look the same.`,
            ]),
      ],
      fix: [
        {
          text: "make the password the same on both sides; a line break at its end counts too",
          run: `kubectl -n ${home} create secret generic NAME --type=kubernetes.io/basic-auth --from-literal=password='…' --dry-run=client -o yaml | kubectl apply -f -`,
        },
      ],
      see: [
        { text: "on a router with Linux TcpExtTCPMD5Failure grows with each attempt", run: "nstat -az | grep MD5" },
      ],
    }
  if (plain === "silent" && authentication === "none" && other === "accepted")
    return {
      cause: "bgp-password-missing",
      certainty: "probable",
      because: "probably because the router expects a password",
      why: [
        `${address}:${port} does not answer ${who}, and takes connections from an address that is no neighbour of its.`,
      ],
      fix: [{ text: "set passwordSecret to what the router has for this neighbour", run: edit }],
    }
  if (plain === "silent")
    return {
      cause: "bgp-filtered",
      certainty: "probable",
      because: `probably because a firewall drops TCP port ${port}${authentication === "none" ? ", or the router expects a password" : ""}`,
      why: [`${address} is there and refuses other ports. On port ${port} it does not answer.`],
      fix: [{ text: `let TCP port ${port} pass between the nodes and ${address}, in both directions` }],
    }
  if (plain === "accepted" && authentication !== "none")
    return {
      cause: "bgp-password-unexpected",
      certainty: "probable",
      because: "probably because the router has no password for it",
      why: [
        `${address}:${port} takes connections of ${session.node} that are not signed. Those of the session are signed with ${signed(authentication)}.`,
      ],
      fix: [{ text: "set the password on the router, or remove it from the BGPPeer", run: edit }],
    }
  return undefined
}

const signed = (authentication: "md5" | "ao" | "none"): string => (authentication === "ao" ? "TCP-AO" : "TCP MD5")
