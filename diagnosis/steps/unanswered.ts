import { shell } from "../../common/plain-text.ts"
import type { Advice } from "../advice.ts"
import type { DiagnosisFinding } from "../diagnosis.ts"
import {
  summarizeSilentLeader,
  getNeighborProtocol,
  summarizeLostReplies,
  summarizeLostRequests,
} from "../summary-line.ts"
import type { DiagnosisInput } from "../input.ts"
import type { ResolutionObservation } from "../observations.ts"
import { getObservation } from "../checks.ts"
import { findAttachedInterfaces } from "../subnets.ts"
import { formatList, pluralize, describeUnreachable, deduplicate } from "../text.ts"

/** One node's attempt to resolve one address on one interface. */
export type ResolutionAttempt = ResolutionObservation & { readonly node: string }

type Loss = Omit<DiagnosisFinding, "measured">

/** Explains why the announcing node did not answer the ARP or NDP requests in `attempts`. */
export function explainUnanswered(
  input: DiagnosisInput,
  leader: string,
  address: string,
  attempts: readonly ResolutionAttempt[],
): DiagnosisFinding {
  const protocol = getNeighborProtocol(address)
  const effect = describeUnreachable(input.service.key, [address])
  const nodes = formatList(deduplicate(attempts.map(({ node }) => node)))
  const links = formatList(deduplicate(attempts.map((attempt) => attempt.interface)))
  const measured = `${nodes} got no reply to ${protocol} requests for ${address} on ${links}`

  const misconfigured = explainWrongSegment(input, leader, address, attempts)
  if (misconfigured !== undefined) return { ...misconfigured, effect, measured }

  if (attempts.every(({ byUnicast }) => byUnicast?.replies.length)) {
    const kind = protocol === "ARP" ? "broadcast" : "multicast"
    return {
      ...explainLostBroadcasts(leader, address, kind),
      effect,
      measured: `${nodes} got no reply to ${kind} ${protocol} requests for ${address} on ${links}`,
    }
  }

  if (!attempts.some(({ forNodeAddress }) => forNodeAddress?.replies.length))
    return {
      cause: "segment-split",
      certainty: "probable",
      effect,
      reason: `${nodes} cannot reach ${leader} by ${protocol} on ${links}`,
      measured,
      candidates: [
        {
          text: `A cable or switch port may be down, or a trunk may lack the VLAN. If so, a packet capture on ${leader} shows no frames from other hosts on its layer 2 segment`,
        },
        {
          text: `A switch or firewall may be filtering ${protocol}. If so, a packet capture on ${leader} still shows other traffic from the layer 2 segment`,
        },
      ],
      fix: [],
      commands: [{ text: `On ${leader}`, run: shell`tcpdump -eni ${attempts[0]?.interface ?? "any"}` }],
    }

  return locateLoss(input, leader, address, attempts, measured)
}

function explainLostBroadcasts(leader: string, address: string, kind: "broadcast" | "multicast"): Omit<Loss, "effect"> {
  const protocol = getNeighborProtocol(address)
  return {
    cause: "arp-broadcasts-lost",
    reason: `${leader} answers unicast ${protocol} requests, but ${kind} requests are lost`,
    candidates: [
      {
        text: `The network card drops ${kind} ${protocol} requests. To try promiscuous mode, set --layer2-promiscuous on the speakers`,
      },
      { text: `The switch or access point drops ${kind} ${protocol} requests` },
    ],
    fix: [],
    commands: [suggestCapture(leader, address)],
  }
}

/** The leader is within reach. Its counters show whether the requests or the replies are lost. */
function locateLoss(
  input: DiagnosisInput,
  leader: string,
  address: string,
  attempts: readonly ResolutionAttempt[],
  measured: string,
): DiagnosisFinding {
  const protocol = getNeighborProtocol(address)
  const evidence = [`Node ${leader} is reachable on layer 2: it answers ${protocol} requests for its own IP address.`]
  const losses = describeLosses(input, leader, address)
  const counts = getObservation(input, leader, "receivedRequests")?.find((counters) => counters.address === address)
  if (counts === undefined) return { ...losses.NoReply, measured, evidence }

  const probes = counts.probes.filter(({ mac }) => attempts.some(({ ownMac }) => ownMac === mac))
  const received = probes.reduce((sum, probe) => sum + probe.byBroadcast + probe.unicastToThisNode, 0)
  const replied = probes.reduce((sum, probe) => sum + probe.repliesSent, 0)
  const afterArrival = replied === 0 ? losses.NotAnswering : losses.RepliesLost
  return {
    ...(received === 0 ? losses.RequestsLost : afterArrival),
    measured: `${measured}. The announcing node ${leader} received ${pluralize(received, "test request")} and sent ${pluralize(replied, "reply", "replies")}`,
    evidence,
  }
}

function explainWrongSegment(
  input: DiagnosisInput,
  leader: string,
  address: string,
  attempts: readonly ResolutionAttempt[],
): Omit<Loss, "effect"> | undefined {
  const names = input.announced.layer2?.interfaces ?? "all"
  const attached = findAttachedInterfaces(input, leader, address).map(({ name }) => name)
  const run = shell`kubectl -n ${input.installNamespace} edit l2advertisements`

  if (attached.length > 0 && names !== "all" && !attached.some((name) => names.includes(name)))
    return {
      cause: "interface-in-other-subnet",
      reason: `${leader} announces the address on ${formatList(names)}, but the address's subnet is on ${formatList(attached)}`,
      fix: [{ text: `Add ${formatList(attached)} to spec.interfaces`, run }],
    }

  if (attached.length > 0 || !attempts.some(({ isInSubnet }) => isInSubnet)) return undefined
  return {
    cause: "node-in-other-subnet",
    certainty: "probable",
    reason: `the elected node ${leader} has no interface in the subnet of the address`,
    fix: [{ text: "Set the L2Advertisement's nodeSelectors to select only nodes in the subnet of the address", run }],
  }
}

/** Uses the Service's Reachable condition to explain why ARP or NDP requests get no reply. Sends no probes. */
export function explainReportedLoss(
  input: DiagnosisInput,
  leader: string,
  address: string,
  reason: string,
): DiagnosisFinding {
  const all = describeLosses(input, leader, address)
  const loss = Object.entries(all).find(([name]) => name === reason)?.[1] ?? all.NoReply
  return {
    ...loss,
    certainty: "probable",
    measured: `another node reports that it gets no ${getNeighborProtocol(address)} reply from the announcing node ${leader}`,
  }
}

const suggestCapture = (node: string, address: string): Advice => ({
  text: `To find where packets are lost, compare captures on ${node} and on another node`,
  run: shell`tcpdump -eni any ${address.includes(":") ? "icmp6" : ["arp", "host", address]}`,
})

/** Returns possible causes of unanswered ARP or NDP requests, keyed by the `reason` of the Service's `Reachable` condition. */
function describeLosses({ service, installNamespace }: DiagnosisInput, leader: string, address: string) {
  const protocol = getNeighborProtocol(address)
  const firewall = { text: `A firewall on ${leader} filters ${protocol}`, run: "nft list ruleset; ebtables -L" }
  const antiSpoofing = {
    text: "Anti-spoofing in a switch, hypervisor or cloud drops the packets. Check the settings for ARP inspection, forged transmits (vSphere), allowed address pairs (OpenStack) or the IP filter (Proxmox)",
  }
  const speaker = {
    text: `The speaker on ${leader} does not announce the address`,
    run: shell`troupe status layer2 --node ${leader}`,
  }
  const common = { fix: [], commands: [suggestCapture(leader, address)] }

  return {
    RequestsLost: {
      ...common,
      cause: "arp-requests-lost",
      ...summarizeLostRequests(service.key, address, leader),
      certainty: "probable",
      candidates: [antiSpoofing, firewall, speaker],
    },
    RepliesLost: {
      ...common,
      cause: "arp-replies-lost",
      ...summarizeLostReplies(service.key, address, leader, true),
      candidates: [antiSpoofing, firewall],
    },
    NotAnswering: {
      ...common,
      cause: "leader-does-not-reply",
      ...summarizeSilentLeader(service.key, address, leader),
      fix: [
        {
          text: "Look for send errors in the speaker's log",
          run: shell`kubectl -n ${installNamespace} logs -l component=speaker --prefix`,
        },
      ],
    },
    NoReply: {
      ...common,
      cause: "arp-unanswered",
      certainty: "probable",
      effect: describeUnreachable(service.key, [address]),
      reason: `${protocol} requests get no reply from ${leader}`,
      candidates: [antiSpoofing, firewall, speaker],
    },
  } satisfies Record<string, Loss>
}
