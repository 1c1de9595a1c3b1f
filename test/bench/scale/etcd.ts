// Writes objects straight into etcd, where the API server finds them. Through the API, 30,000 writes take minutes.
import { once } from "node:events"
import http2 from "node:http2"
import net from "node:net"

/** etcd's default limit of operations in a transaction. */
const batchSize = 128

/** Encodes a length-delimited protobuf field. */
function field(number: number, ...parts: readonly Buffer[]): Buffer {
  const head = [(number << 3) | 2]
  let length = parts.reduce((sum, part) => sum + part.length, 0)
  for (; length > 127; length >>= 7) head.push((length & 127) | 128)
  return Buffer.concat([Buffer.from([...head, length]), ...parts])
}

/** Stores each object as JSON under `/registry/PREFIX/[NAMESPACE/]NAME`, by the gRPC call `KV.Txn`. */
export async function putObjects(
  socket: string,
  prefix: string,
  objects: readonly { readonly metadata: { readonly name: string; readonly namespace?: string } }[],
): Promise<void> {
  const session = http2.connect("http://etcd", { createConnection: () => net.connect(socket) })
  for (let from = 0; from < objects.length; from += batchSize) {
    const puts = objects.slice(from, from + batchSize).map((object) => {
      const { namespace, name } = object.metadata
      const key = Buffer.from(["/registry", prefix, namespace, name].filter(Boolean).join("/"))
      return field(2, field(2, field(1, key), field(2, Buffer.from(JSON.stringify(object)))))
    })
    const message = Buffer.concat([Buffer.alloc(5), ...puts])
    message.writeUInt32BE(message.length - 5, 1)
    const call = session.request({
      ":method": "POST",
      ":path": "/etcdserverpb.KV/Txn",
      "content-type": "application/grpc",
      te: "trailers",
    })
    let status: unknown
    call.on("trailers", (trailers: http2.IncomingHttpHeaders) => (status = trailers["grpc-status"]))
    await once(call.end(message).resume(), "close")
    if (status !== "0") throw new Error(`etcd refused to store ${prefix}.`)
  }
  session.close()
}
