import { servable } from "../../../decisions/announcement/endpoints.ts"
import { describeService, type ServiceVerdict } from "../../../decisions/announcement/service.ts"
import type { Finding } from "../../diagnosis.ts"
import type { Known } from "../../known.ts"
import { list, plural, unique } from "../../words.ts"
import { bgpNobody } from "./bgp.ts"
import { interfaceMissing, layer2Nobody } from "./layer2.ts"

/** Why no node announces the Service. What has to be mended first is looked at first. */
export function nobody(known: Known): Omit<Finding, "effect"> {
  const { announced, endpoints, home, pool, configurationFaults, silentSpeakers, service } = known
  const verdicts = [...announced.verdicts.values()]
  const measured = (text: string): string => `by nobody: ${text}`
  if (verdicts.length === 0) {
    if (configurationFaults.length > 0) return notInForce(known)
    return {
      cause: "no-speaker",
      because: "no speaker runs",
      measured: measured("no speaker answers"),
      why: [...silentSpeakers.values()].slice(0, 5),
      fix: [{ text: "see why its Pods do not run", run: `kubectl -n ${home} get pods -o wide` }],
    }
  }
  const stopped = verdicts.find(({ decision }) => decision.kind === "stopped")
  if (stopped !== undefined && pool === undefined) return foreignAddress(known, stopped)
  const ready = servable({ key: service.key, endpoints })
  if (ready.length === 0) return noEndpoint(known)
  const configured = (pool?.l2Advertisements.length ?? 0) + (pool?.bgpAdvertisements.length ?? 0)
  if (pool !== undefined && configured === 0)
    return {
      cause: "pool-not-advertised",
      because: `no advertisement is for pool ${pool.name}`,
      measured: measured(`neither an L2Advertisement nor a BGPAdvertisement selects pool ${pool.name}`),
      fix: [
        {
          text: `create an L2Advertisement or a BGPAdvertisement in namespace ${home} with ipAddressPools: [${pool.name}]`,
        },
      ],
    }
  const interfaces = interfaceMissing(known)
  if (interfaces !== undefined) return interfaces
  const byLayer2 = (pool?.l2Advertisements.length ?? 0) > 0 ? layer2Nobody(known, verdicts) : undefined
  const found = byLayer2 ?? bgpNobody(known, verdicts)
  if (found !== undefined) return found
  return configurationFaults.length > 0
    ? notInForce(known)
    : {
        cause: "no-speaker",
        certainty: "probable",
        because: "no speaker has taken it up yet",
        measured: measured(unique(verdicts.flatMap(({ because }) => because.map(describeService))).join("; ")),
        fix: [{ run: `kubectl -n ${home} get pods -o wide` }],
      }
}

const notInForce = ({ configurationFaults, home }: Known): Omit<Finding, "effect"> => ({
  cause: "configuration-not-in-force",
  because: "the newest configuration is not valid, and the one before it does not announce the address",
  measured: "by nobody: the speakers keep the configuration that was valid last",
  why: configurationFaults.slice(0, 5),
  fix: [{ text: "see object, field and rule", run: `troupe config check --troupe-namespace ${home}` }],
})

function foreignAddress(known: Known, stopped: ServiceVerdict): Omit<Finding, "effect"> {
  const others = known.statusWriters.filter((name) => !/troupe|metallb|^controller$/.test(name))
  const by = others.length === 0 ? "" : `, and ${list(others)} has written it`
  return {
    cause: "address-in-no-pool",
    because: `no pool has this address${by}`,
    measured: `by nobody: ${stopped.because.map(describeService).join("; ")}`,
    why:
      others.length === 0 ? [] : [`${list(others)} writes status.loadBalancer too: another load balancer serves it.`],
    fix: [
      others.length === 0
        ? { text: "add the address to a pool again", run: `kubectl -n ${known.home} edit ipaddresspools` }
        : {
            text: "let one of the two serve it: give the Service a loadBalancerClass, or switch the other load balancer off",
          },
    ],
  }
}

function noEndpoint({ endpoints, service }: Known): Omit<Finding, "effect"> {
  const selector = Object.entries(service.selector).map(([key, value]) => `${key}=${value}`)
  const pods = `kubectl -n ${service.namespace} get pods${selector.length === 0 ? "" : ` -l ${selector.join(",")}`}`
  if (endpoints.length === 0)
    return {
      cause: "no-endpoint",
      because: selector.length === 0 ? "it has no selector and no endpoints" : "its selector fits no Pod",
      measured: "by nobody: it has no endpoints, and traffic would lead nowhere",
      fix: [{ text: "compare the labels of the Pods with spec.selector of the Service", run: pods }],
    }
  return {
    cause: "no-endpoint-ready",
    because: "none of its Pods is ready",
    measured: `by nobody: 0 of ${plural(endpoints.length, "endpoint")} ready`,
    fix: [{ text: "see why; kubectl describe has the Events of a Pod", run: pods }],
  }
}
