import { servingEndpoints } from "../../../decisions/announcement/endpoints.ts"
import { describeServiceReason, type ServiceVerdict } from "../../../decisions/announcement/service.ts"
import type { Finding } from "../../diagnosis.ts"
import type { Known } from "../../known.ts"
import { misplacedResource } from "../../misplaced.ts"
import { plural, unique } from "../../words.ts"
import { bgpNobody } from "./bgp.ts"
import { interfaceMissing, layer2Nobody } from "./layer2.ts"

/** Why no node announces the Service. What has to be mended first is looked at first. */
export function nobody(known: Known): Omit<Finding, "effect"> {
  const { announced, endpoints, home, pool, configurationFaults, silentSpeakers, service } = known
  const verdicts = [...announced.verdicts.values()]
  if (verdicts.length === 0) {
    if (configurationFaults.length > 0) return notInForce(known)
    return {
      cause: "no-speaker",
      because: "no speaker is ready",
      measured: "no node announces the address",
      why: [...silentSpeakers.values()].slice(0, 5),
      fix: [{ text: "Check the speaker Pods", run: `kubectl -n ${home} get pods -o wide` }],
    }
  }
  const stopped = verdicts.find(({ decision }) => decision.kind === "stopped")
  if (stopped !== undefined && pool === undefined) return foreignAddress(known, stopped)
  const ready = servingEndpoints({ key: service.key, endpoints })
  if (ready.length === 0) return noEndpoint(known)
  const configured = (pool?.l2Advertisements.length ?? 0) + (pool?.bgpAdvertisements.length ?? 0)
  if (configured === 0 && configurationFaults.length > 0) return { ...notInForce(known), certainty: "probable" }
  if (pool !== undefined && configured === 0)
    return {
      cause: "pool-not-advertised",
      because: `no advertisement selects pool ${pool.name}`,
      measured: `neither an L2Advertisement nor a BGPAdvertisement selects pool ${pool.name}`,
      fix: [
        {
          text: `Create an L2Advertisement or a BGPAdvertisement in namespace ${home} with ipAddressPools: [${pool.name}]`,
        },
      ],
      ...misplacedResource(known, ["L2Advertisement", "BGPAdvertisement"]),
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
        because: "no speaker announces it yet",
        measured: unique(verdicts.flatMap(({ because }) => because.map(describeServiceReason))).join("; "),
        fix: [{ run: `kubectl -n ${home} get pods -o wide` }],
      }
}

const notInForce = ({ configurationFaults, home }: Known): Omit<Finding, "effect"> => ({
  cause: "configuration-not-in-force",
  because: "the configuration is invalid, and the last valid one does not announce the address",
  measured: "the speakers use the last valid configuration",
  why: configurationFaults.slice(0, 5),
  fix: [{ text: "Show the errors", run: `troupe config check --troupe-namespace ${home}` }],
})

function foreignAddress(known: Known, stopped: ServiceVerdict): Omit<Finding, "effect"> {
  if (known.configurationFaults.length > 0) return notInForce(known)
  return {
    cause: "address-in-no-pool",
    because: "the address is in no pool",
    measured: stopped.because.map(describeServiceReason).join("; "),
    fix: [{ text: "Add the address to a pool", run: `kubectl -n ${known.home} edit ipaddresspools` }],
  }
}

function noEndpoint({ endpoints, service }: Known): Omit<Finding, "effect"> {
  const selector = Object.entries(service.selector).map(([key, value]) => `${key}=${value}`)
  const pods = `kubectl -n ${service.namespace} get pods${selector.length === 0 ? "" : ` -l ${selector.join(",")}`}`
  if (endpoints.length === 0)
    return {
      cause: "no-endpoint",
      because: selector.length === 0 ? "it has no selector and no endpoints" : "it has no endpoints",
      measured: "a Service without endpoints is not announced",
      fix: [
        { text: "Check that spec.selector matches running Pods, and that they have the named target ports", run: pods },
      ],
    }
  return {
    cause: "no-endpoint-ready",
    because: "none of its Pods is ready",
    measured: `0 of ${plural(endpoints.length, "endpoint")} ready`,
    fix: [{ text: "Check the Pods and their readiness probes", run: pods }],
  }
}
