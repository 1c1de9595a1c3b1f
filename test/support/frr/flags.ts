import { spawnSync } from "node:child_process"

/** Returns the flags that keep bfdd's control socket in `directory`. FRR 10 has neither that socket nor its flag. */
export function listBfddFlags(directory: string): readonly string[] {
  const { stdout, stderr } = spawnSync("/usr/lib/frr/bfdd", ["--help"], { encoding: "utf8" })
  return (stdout + stderr).includes("--bfdctl") ? ["--bfdctl", `${directory}/bfdd.sock`] : []
}
