import { describeDropped, type Dropped } from "../../../decisions/announcement/candidates.ts"
import type { Cause, Finding } from "../../diagnosis.ts"
import type { Known } from "../../known.ts"
import { list, plural, unique, verb } from "../../words.ts"

const key = (why: Dropped): string => (typeof why === "string" ? why : why.kind)

type NodeCause = Extract<
  Cause,
  | "no-local-endpoint"
  | "node-excluded"
  | "node-network-unavailable"
  | "node-out-of-service"
  | "node-drained"
  | "node-in-other-subnet"
  | "no-speaker"
  | "advertisement-for-no-node"
>

const droppedCauses: Readonly<Record<string, NodeCause>> = {
  "no-local-endpoint": "no-local-endpoint",
  "exclude-label": "node-excluded",
  "network-unavailable": "node-network-unavailable",
  "out-of-service": "node-out-of-service",
  "drain-taint": "node-drained",
  "drain-command": "node-drained",
  leaving: "node-drained",
  "unaware-of-drain": "node-drained",
  "not-in-subnet": "node-in-other-subnet",
  "subnets-unknown": "node-in-other-subnet",
  "not-a-member": "no-speaker",
  "not-covered": "advertisement-for-no-node",
}

/**
 * No node may announce. `cause` is what a person would mend first. `why` has the reason of each node. `advertisements`: the
 * resource that selects the nodes.
 */
export function nodesDropped(
  known: Known,
  dropped: ReadonlyMap<string, Dropped>,
  advertisements: "l2advertisements" | "bgpadvertisements",
): Omit<Finding, "effect"> {
  const found = new Set([...dropped.values()].map((why) => droppedCauses[key(why)]))
  const [cause = "no-speaker"] = unique(Object.values(droppedCauses)).filter((one) => found.has(one))
  const nodes = [...dropped].flatMap(([node, why]) => (droppedCauses[key(why)] === cause ? [node] : []))
  return {
    ...wordsFor(known, cause, nodes, advertisements),
    cause,
    measured: `by nobody: none of ${plural(dropped.size, "node")} may`,
    why: [...dropped].slice(0, 8).map(([node, why]) => `${node}: ${describeDropped(why)}`),
  }
}

function wordsFor(
  { service, home }: Known,
  cause: NodeCause,
  nodes: readonly string[],
  advertisements: string,
): Pick<Finding, "because" | "fix"> {
  const [node = ""] = nodes
  switch (cause) {
    case "no-local-endpoint":
      return {
        because: "externalTrafficPolicy is Local, and no node that may announce it has a Pod of it",
        fix: [
          { text: "let a Pod run on a node that may announce" },
          {
            text: "or allow all nodes",
            run: `kubectl -n ${service.namespace} patch service ${service.name} -p '{"spec":{"externalTrafficPolicy":"Cluster"}}'`,
          },
        ],
      }
    case "node-excluded":
      return {
        because: `${list(nodes)} may serve no load balancer, by label`,
        fix: [{ run: `kubectl label node ${node} node.kubernetes.io/exclude-from-external-load-balancers-` }],
      }
    case "node-network-unavailable":
      return {
        because: `the network of ${list(nodes)} is not available`,
        fix: [
          { text: "see the condition NetworkUnavailable; the CNI writes it", run: `kubectl describe node ${node}` },
        ],
      }
    case "node-out-of-service":
      return {
        because: `${list(nodes)} ${verb(nodes, "is", "are")} out of service, by taint`,
        fix: [{ text: "if it runs again", run: `kubectl taint node ${node} node.kubernetes.io/out-of-service-` }],
      }
    case "node-drained":
      return {
        because: `${list(nodes)} ${verb(nodes, "is", "are")} drained`,
        fix: [{ run: `troupe drain ${node} --undo` }],
      }
    case "node-in-other-subnet":
      return {
        because: "no node has an interface in the subnet of the address",
        fix: [
          {
            text: "take an address of the nodes' subnet, or remove the policy subnet-aware",
            run: `kubectl -n ${home} edit l2advertisements`,
          },
        ],
      }
    case "advertisement-for-no-node":
      return {
        because: "its advertisement selects no node that has a speaker",
        fix: [{ text: "correct nodeSelectors", run: `kubectl -n ${home} edit ${advertisements}` }],
      }
    case "no-speaker":
      return {
        because: `the speaker of ${list(nodes)} does not run`,
        fix: [{ text: "see why its Pods do not run", run: `kubectl -n ${home} get pods -o wide` }],
      }
  }
}
