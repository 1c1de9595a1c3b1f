import type { DefaultRoute } from "../common/host-network.ts"
import { addressFamily, errno, netlinkType, routeType } from "./linux.ts"
import { decodeLink, decodeNetlinkAttributes, encodeLinkRequest } from "./netlink.ts"
import { decodeRoute, encodeRouteDump } from "./netlink-routes.ts"
import { dumpNetlink, enableStrictChecking, queryNetlink, withNetlinkSocket } from "./netlink-socket.ts"
import { type SyscallResult, syscallError } from "./outcome.ts"
import { getInterfaceIndex } from "./system-calls.ts"

const mainTable = 254
/** The kernel lists the IPv4 default routes first, and the IPv6 ones last. */
const maxRoutes = { ipv4: 256, ipv6: 20_000 }

/** Lists the next hops of the default routes in the main table, or in the table of a VRF. */
export function listDefaultRoutes(family: "ipv4" | "ipv6", vrf?: string): SyscallResult<readonly DefaultRoute[]> {
  const table = vrf === undefined ? ({ ok: true, value: mainTable } as const) : findVrfTable(vrf)
  if (!table.ok) return table
  // The second and third bytes are the lengths of the destination and source prefixes.
  const decodeDefault = (body: DataView) =>
    body.byteLength > 2 && body.getUint16(1) === 0 ? decodeRoute(body) : undefined
  const routes = withNetlinkSocket((fd) => {
    enableStrictChecking(fd)
    const request = encodeRouteDump(addressFamily[family], 0, table.value)
    return dumpNetlink(fd, request, netlinkType.newRoute, decodeDefault, "routes", maxRoutes[family])
  })
  if (!routes.ok) return routes
  const hops = routes.value
    .filter((route) => route.table === table.value && route.type === routeType.unicast)
    .flatMap(({ metric, nextHops }) =>
      nextHops.flatMap(({ gateway, interfaceIndex }) => {
        const link = queryLink(interfaceIndex)
        const device = link.ok ? decodeLink(link.value)?.name : undefined
        return device === undefined ? [] : [{ gateway, device, metric }]
      }),
    )
  return { ok: true, value: hops }
}

const queryLink = (index: number): SyscallResult<DataView> =>
  withNetlinkSocket((fd) =>
    queryNetlink(fd, encodeLinkRequest(netlinkType.getLink, index), netlinkType.newLink, "cannot read an interface"),
  )

function findVrfTable(vrf: string): SyscallResult<number> {
  const index = getInterfaceIndex(vrf)
  const link = index > 0 ? queryLink(index) : undefined
  const table = link?.ok ? decodeVrfTable(link.value) : undefined
  return table === undefined ? syscallError(`cannot find the VRF ${vrf}`, errno.noDevice) : { ok: true, value: table }
}

/** From linux/if_link.h. */
const ifla = { linkInfo: 18, infoKind: 1, infoData: 2, vrfTable: 1 }

/** Reads IFLA_VRF_TABLE, which is nested in IFLA_INFO_DATA and IFLA_LINKINFO. Undefined if the link is no VRF. */
function decodeVrfTable(link: DataView): number | undefined {
  const open = (bytes: Uint8Array = new Uint8Array()) =>
    decodeNetlinkAttributes(new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength), 0)
  const info = open(decodeNetlinkAttributes(link, 16).get(ifla.linkInfo))
  const table = open(info.get(ifla.infoData)).get(ifla.vrfTable)
  const isVrf = Buffer.from(info.get(ifla.infoKind) ?? []).toString() === "vrf\0"
  return isVrf && table?.length === 4 ? Buffer.from(table).readUInt32LE() : undefined
}
