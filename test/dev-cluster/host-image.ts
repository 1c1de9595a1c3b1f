import { execFileSync } from "node:child_process"
import fs from "node:fs"
import { buildLayerTar } from "../../deploy/image/layer.ts"
import { type Platform, type PlatformImage, writeArchive } from "../../deploy/image/oci.ts"

/** Packs programs of this machine, their libraries and more files or folders into an image layer. All keep their paths. */
export function packPrograms(programs: readonly string[], others: readonly string[]): PlatformImage["layers"][number] {
  const linked = execFileSync("ldd", programs, { encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] })
  const files = [...programs, ...new Set(linked.match(/(?<=\s)\/\S+(?= \()/g)), ...others, "/etc/passwd", "/etc/group"]
  const unused = ["__pycache__", "config-*", "sitecustomize.py"].map((name) => `--exclude=${name}`)
  const options = ["--dereference", "--mtime=@0", ...unused, "--directory=/"]
  const tar = execFileSync("tar", ["--create", ...options, ...files.map((file) => file.slice(1))], {
    maxBuffer: 512 * 1024 * 1024,
  })
  return { description: "programs of the build machine", tar }
}

/** An image in which this machine's nginx answers on port 80. */
export const nginxImage = "troupe.invalid/nginx:debian"

export async function writeNginxImage(file: string, platform: Platform): Promise<void> {
  const configuration = `daemon off; pid /tmp/pid; user root; events {}
http { access_log off; server { listen 80; return 200 "Welcome to nginx!"; } }`
  const folders = ["tmp", "var/lib/nginx", "var/log/nginx"].map((path) => ({ path, directoryMode: 0o755 }))
  const tar = await buildLayerTar([{ path: "etc/nginx/nginx.conf", content: Buffer.from(configuration) }, ...folders])
  const nginx = fs.realpathSync("/usr/sbin/nginx")
  const layers = [packPrograms([nginx], []), { description: "nginx's configuration", tar }]
  await writeArchive(file, nginxImage, [{ platform, layers, entrypoint: [nginx], environment: [] }])
}
