import { openUdp } from "../supervision/real-udp.ts"

/**
 * Returns an error if the node lacks the gossip address. The speaker must then exit: the kubelet may have passed the address from
 * before a reboot, and only a new container gets the present one. Gossip retries after all other errors, such as a port in use.
 */
export async function checkBindAddress(address: string): Promise<string | undefined> {
  const opened = await openUdp({ address, port: 0 }, { datagram: () => {}, error: () => {} })
  if (opened.ok) opened.value.close()
  if (opened.ok || opened.error.code !== "EADDRNOTAVAIL") return undefined
  return `--ml-bindaddr ${address}: this node has no such IP address. If the node's address has changed, the next container gets the new one from status.podIP`
}
