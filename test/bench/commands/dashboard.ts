// Starts `troupe dashboard`, and sends the requests of its page one by one.
import { spawn } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import { createInterface } from "node:readline"
import { setTimeout } from "node:timers/promises"
import { pollUntil } from "../../../lab/wait.ts"
import { readCpuMs, readMemoryMib } from "../scale/daemon.ts"

export interface Sample {
  readonly cpuSeconds: number
  readonly peakMib: number
  /** The exit code, or the status of HTTP. */
  readonly code: number | null
}

/** Returns the CPU time of each step, and the peak of memory up to its end. */
export async function measureDashboard([program = "", ...words]: readonly string[], env: NodeJS.ProcessEnv) {
  const child = spawn(program, [...words, "dashboard"], { env, stdio: ["ignore", "pipe", "inherit"] })
  const closed = once(child, "close")
  const [line] = (await once(createInterface(child.stdout), "line")) as [string]
  const { origin, hash } = new URL(line)
  const headers = { authorization: `Bearer ${hash.replace("#token=", "")}`, "content-type": "application/json" }
  const proc = `/proc/${child.pid}`

  async function request(path: string, body?: string): Promise<number> {
    const response = await fetch(`${origin}/api/${path}`, { headers, ...(body && { method: "POST", body }) })
    await response.arrayBuffer()
    return response.status === 204 ? request(path, body) : response.status
  }

  async function waitForRest(): Promise<number> {
    await pollUntil("waiting for the dashboard to rest", 600_000, async () => {
      const before = readCpuMs(proc)
      await setTimeout(2_000)
      return readCpuMs(proc) - before < 30
    })
    return 0
  }

  const manifests = JSON.stringify([{ name: "pool.json", text: fs.readFileSync("/run/pool.json", "utf8") }])
  const steps = {
    "first view": () => request("model"),
    "the rest of its start": waitForRest,
    explanation: () => request("explanation?service=team-0/app-0"),
    timeline: () => request("past"),
    "a past time": () => request(`model-at?ms=${Date.now() - 60_000}`),
    sessions: () => request("sessions-past"),
    forecast: () => request("full-in-ms"),
    plan: () => request("plan", manifests),
  }

  const samples = new Map<string, Sample>()
  let usedMs = 0
  try {
    for (const [name, step] of Object.entries(steps)) {
      const code = await step()
      const cpuMs = readCpuMs(proc)
      const peakMib = readMemoryMib(proc, "VmHWM")
      samples.set(`dashboard: ${name}`, { cpuSeconds: (cpuMs - usedMs) / 1000, peakMib, code })
      usedMs = cpuMs
    }
  } finally {
    child.kill("SIGKILL")
    await closed
  }
  return samples
}
