import type { CaptureFilter } from "./capture-filter.ts"
import { InterfaceCache, listInterfaces, type NetworkInterface } from "./interfaces.ts"
import { monitorLinks } from "./link-monitor.ts"
import { syscallSuccess, type SyscallResult } from "./outcome.ts"
import { openPacketSocket, type PacketFilter, type PacketHandlers, type PacketSocket } from "./packet-socket.ts"
import type { Cancel, PollLoop } from "./poll-loop.ts"

/** Opens packet sockets. `Environment.packets` has the same shape, and documents the methods. */
export interface PacketSocketApi {
  interfaces(source?: "cached"): SyscallResult<readonly NetworkInterface[]>
  watchInterfaces(changed: () => void): SyscallResult<Cancel>
  open(at: PacketFilter, on: PacketHandlers): SyscallResult<PacketSocket>
  capture(at: CaptureFilter, on: PacketHandlers): SyscallResult<PacketSocket>
}

/** Creates the packet port for the thread that runs `loop`. */
export function createPacketSocketApi(loop: PollLoop): PacketSocketApi {
  const watchers = new Set<() => void>()
  const sockets = new Set<PacketSocket>()
  const cache = new InterfaceCache(loop.descriptors)
  let stopMonitor: Cancel | undefined

  /** Starts the shared link monitor on first use. A packet socket does not report that its interface was deleted. */
  const ensureMonitor = (): SyscallResult<void> => {
    if (stopMonitor !== undefined) return syscallSuccess
    const monitor = monitorLinks(loop, {
      changed: () => {
        for (const changed of watchers) changed()
      },
      touched: (index) => cache.invalidate(index),
      onRemoved: (index) => {
        for (const socket of sockets) if (socket.interfaceIndex === index) socket.onInterfaceRemoved()
      },
    })
    if (!monitor.ok) return monitor
    cache.invalidate(undefined)
    stopMonitor = monitor.value
    return syscallSuccess
  }
  const stopMonitorIfUnused = () => {
    if (watchers.size > 0 || sockets.size > 0) return
    stopMonitor?.()
    stopMonitor = undefined
  }

  const open = (at: PacketFilter | CaptureFilter, on: PacketHandlers): SyscallResult<PacketSocket> => {
    const monitor = ensureMonitor()
    if (!monitor.ok) return monitor
    const opened = openPacketSocket(loop, at, on, (socket) => {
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
  }
}
