import { err } from "../../../common/result.ts"
import type { Environment } from "../../../supervision/environment.ts"

const refuse = () => err({ code: "ENOENT", message: "no nftables" })
const noTable = {
  readHops: refuse,
  create: refuse,
  update: refuse,
  read: refuse,
  remove: refuse,
  scanConnections: refuse,
}

/** Lets all threads of a speaker start in the simulator, which has neither nftables nor a loopback interface. */
export const withoutKernel = ({ packets, ...environment }: Environment): Environment => ({
  ...environment,
  openPassTable: () => noTable,
  packets: { ...packets, open: (at, on) => packets.open({ ...at, interfaceIndex: 2 }, on) },
})
