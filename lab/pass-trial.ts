// This program exits with 0 if the kernel accepts the tables of connection draining. Run it in a temporary network namespace.
import { createPassTableApi } from "../io/nftables/pass-table.ts"

const link = { interfaceIndex: 1, interfaceName: "lo", nodes: [], peers: new Map(), own: [] }
const families = ["ipv4", "ipv6"] as const
process.exit(Number(!families.every((family) => createPassTableApi("troupe", family).create(link, new Map()).ok)))
