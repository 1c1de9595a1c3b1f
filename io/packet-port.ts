import type {
  CancelFunction,
  PacketCaptureFilter,
  PacketSocketFilter,
  PacketSocketApi,
  PacketSocketHandlers,
} from "../common/host-network.ts"
import { createDescriptorTable, DescriptorTable } from "./descriptors.ts"
import { openHandshakeTap } from "./handshake-tap.ts"
import { InterfaceCache, listInterfaces } from "./interfaces.ts"
import { monitorLinks } from "./link-monitor.ts"
import { syscallSuccess, type SyscallResult } from "./outcome.ts"
import { openPacketSocket, type AfPacketSocket } from "./packet-socket.ts"
import { PollLoop } from "./poll-loop.ts"

/** Creates the API that opens packet sockets and lists interfaces on the thread that runs `loop`. */
export function createPacketSocketApi(loop: PollLoop): PacketSocketApi {
  const watchers = new Set<() => void>()
  const sockets = new Set<AfPacketSocket>()
  const cache = new InterfaceCache(loop.descriptors)
  let stopMonitor: CancelFunction | undefined

  /**
   * Starts the netlink link monitor on first use. It is needed because a packet socket does not report that its interface was
   * deleted.
   */
  const ensureMonitor = (): SyscallResult<void> => {
    if (stopMonitor !== undefined) return syscallSuccess
    const monitor = monitorLinks(loop, {
      changed: () => {
        for (const changed of watchers) changed()
      },
      touched: (event) => cache.update(event),
      onRemoved: (index) => {
        for (const socket of sockets) if (socket.interfaceIndex === index) socket.onInterfaceRemoved()
      },
    })
    if (!monitor.ok) return monitor
    cache.update(undefined)
    stopMonitor = monitor.value
    return syscallSuccess
  }
  const stopMonitorIfUnused = () => {
    if (watchers.size > 0 || sockets.size > 0) return
    stopMonitor?.()
    stopMonitor = undefined
  }

  const open = (
    filter: PacketSocketFilter | PacketCaptureFilter,
    handlers: PacketSocketHandlers,
  ): SyscallResult<AfPacketSocket> => {
    const monitor = ensureMonitor()
    if (!monitor.ok) return monitor
    const opened = openPacketSocket(loop, filter, handlers, (socket) => {
      sockets.delete(socket)
      stopMonitorIfUnused()
    })
    if (opened.ok) sockets.add(opened.value)
    else stopMonitorIfUnused()
    return opened
  }

  return {
    interfaces: (source) =>
      source === "cached" && stopMonitor !== undefined ? cache.list() : listInterfaces(loop.descriptors),
    watchInterfaces(changed) {
      const monitor = ensureMonitor()
      if (!monitor.ok) return monitor
      const watcher = () => changed()
      watchers.add(watcher)
      return {
        ok: true,
        value: () => {
          watchers.delete(watcher)
          stopMonitorIfUnused()
        },
      }
    },
    open,
    capture: open,
    tapHandshakes: (address, onPacket) => openHandshakeTap(loop, address, onPacket),
  }
}

/** Creates the API for a thread that sends frames, but waits for none. It notices changes of interfaces only when it lists them. */
export function createSendingApi(): PacketSocketApi {
  const loop = new PollLoop(new DescriptorTable(createDescriptorTable()))
  const api = createPacketSocketApi(loop)
  return {
    ...api,
    interfaces(source) {
      loop.catchUp()
      return api.interfaces(source)
    },
  }
}
