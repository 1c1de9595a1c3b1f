// Shows the other actors the API server's address as a Service, and keeps that Service out of the cluster's objects.
import type { ClusterApi } from "../../config/cluster-api.ts"
import type { ParsedNode } from "../../config/objects.ts"
import { findTarget, toApiService } from "../../decisions/api-address/service.ts"
import { type ApiAddress, apiKey } from "../../decisions/api-address/settings.ts"

/** What the actors call that know of Services. */
type ServiceCall =
  "watch" | "recordEvent" | "setServiceStatuses" | `report${"Services" | "Configuration" | "OtherHosts"}`

export function withApiAddress(
  api: ClusterApi,
  address: ApiAddress,
  { nodeName, loadBalancerClass }: { readonly nodeName: string; readonly loadBalancerClass?: string },
): Pick<ClusterApi, ServiceCall> {
  const service = toApiService(address, loadBalancerClass)
  // Each node sends the connections to its own server, so to each that is the only endpoint.
  const toEndpoints = (node: ParsedNode | undefined) => ({
    key: apiKey,
    endpoints: [{ nodeName, addresses: [findTarget(address.ip, node) ?? address.ip] }],
  })

  return {
    reportConfiguration: (report) => api.reportConfiguration(report),
    reportOtherHosts: (hosts, node) => api.reportOtherHosts(hosts, node),
    watch(selection, handlers) {
      if (selection.services) handlers.service?.(apiKey, service)
      if (selection.endpoints) handlers.endpoints?.(apiKey, toEndpoints(undefined))
      return api.watch(selection, {
        ...handlers,
        node(name, node) {
          handlers.node?.(name, node)
          if (selection.endpoints && name === nodeName) handlers.endpoints?.(apiKey, toEndpoints(node))
        },
      })
    },
    recordEvent(event) {
      if (event.key !== apiKey) return api.recordEvent(event)
      const { type, reason, component } = event
      const message = `The API server's address ${address.ip}: ${event.message}`
      api.recordNodeEvent({ node: nodeName, type, reason, message, component })
    },
    setServiceStatuses: ({ services, removed, ...desired }) =>
      api.setServiceStatuses({
        ...desired,
        services: new Map(services.entries().filter(([key]) => key !== apiKey)),
        ...(removed && { removed: removed.filter((key) => key !== apiKey) }),
      }),
    reportServices: (report) =>
      api.reportServices({ ...report, findings: report.findings.filter(({ service: key }) => key !== apiKey) }),
  }
}
