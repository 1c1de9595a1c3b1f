/** The rules that lead the API server's address to the server on this node. That server sees the client's own address. */
import { portProtocols } from "../../common/nat-tables.ts"
import * as nft from "./expressions.ts"
import { type Chain, dnatPriority, type TableLayout, types } from "./layout.ts"

const { load, isIn } = nft

export function describeApiServer(family: nft.Family): TableLayout<string, readonly number[]> {
  const { destination, protocol, port } = nft.getFields(family)
  const isOurs = [
    load(protocol),
    isIn("lease"),
    nft.hasProtocol(portProtocols.TCP),
    load(destination, port),
    isIn("ports"),
  ]
  return {
    lease: { key: types.protocol, list: () => [portProtocols.TCP] },
    sets: { ports: { key: [types[family], types.port] } },
    buildChains: (target) =>
      (["prerouting", "output"] as const).map(
        (hook): Chain => ({
          name: hook,
          // The host's own nat rules come first, and its filter then judges a connection to its own address.
          base: { type: "nat", hook, priority: dnatPriority + 20 },
          rules: [[...isOurs, nft.translateTo(family, target)]],
        }),
      ),
    listEntry: (ip, ports) => ports.map((one) => ["ports", [ip, one]]),
  }
}
