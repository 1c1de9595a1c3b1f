import { spawnSync } from "node:child_process"
import fs from "node:fs"
import path from "node:path"

export interface Container {
  readonly root: string
  readonly args: readonly string[]
  /** The Pod's `capabilities.add`. All other capabilities are dropped. */
  readonly allowed?: readonly string[]
  /** An additional environment variable: `NAME=value`. */
  readonly variable?: string
  /** A host file to mount in the container. */
  readonly mount?: { readonly from: string; readonly at: string }
}

export interface Ended {
  readonly code: number | null
  readonly output: string
}

/**
 * Runs a container as Kubernetes does with `runAsUser: 60946`, `allowPrivilegeEscalation: false` and
 * `readOnlyRootFilesystem: true`, in a network namespace of its own, until its program ends.
 */
export function runContainer({ root, args, allowed = [], variable, mount }: Container): Ended {
  const capabilities = allowed.map((name) => `CAP_${name}`)
  const directory = fs.mkdtempSync(`${root}.bundle-`)
  const name = `troupe-image-${path.basename(directory)}`
  const spec = {
    ociVersion: "1.0.2",
    process: {
      user: { uid: 60946, gid: 60946 },
      args,
      env: ["PATH=/bin:/", ...(variable === undefined ? [] : [variable])],
      cwd: "/",
      noNewPrivileges: true,
      // As containerd sets them for a non-root user: without file capabilities, none remains after exec.
      capabilities: { bounding: capabilities, permitted: capabilities, effective: capabilities },
    },
    root: { path: root, readonly: true },
    mounts: [
      { destination: "/proc", type: "proc", source: "proc" },
      ...(mount === undefined
        ? []
        : [{ destination: mount.at, type: "bind", source: mount.from, options: ["bind", "ro"] }]),
    ],
    linux: { namespaces: ["pid", "network", "ipc", "uts", "mount"].map((type) => ({ type })) },
  }

  try {
    fs.writeFileSync(path.join(directory, "config.json"), JSON.stringify(spec))
    const ran = spawnSync("runc", ["--root", `${directory}/state`, "run", "--bundle", directory, name], {
      encoding: "utf8",
      timeout: 60_000,
    })
    return { code: ran.status, output: `${ran.stdout}${ran.stderr}` }
  } finally {
    fs.rmSync(directory, { recursive: true, force: true })
  }
}
