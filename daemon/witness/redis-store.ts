import type { Redis, RedisOptions } from "ioredis"
import { computeBackoffMs } from "../../common/backoff.ts"
import type {
  ClaimingNode,
  WitnessResponse,
  WitnessClaim,
  WitnessRequest,
  WitnessStore,
} from "../../cluster/witness/messages.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { claimLuaScript } from "./script.ts"
import type { WitnessAddress } from "./address.ts"

const addressesPerScript = 64
/**
 * The TTL of an address's sequence counter in Redis.
 * It is long, so that the counter does not restart while old numbers are in use.
 */
const counterTtlMs = 30 * 24 * 3600 * 1000
const connectWithinMs = 2000
/** The witness's own pause comes on top of this one. */
const reconnectBackoff = { minMs: 200, maxMs: 5_000 }

/**
 * Creates the Redis client for split-brain detection. The ioredis package is loaded on demand.
 * While the client is disconnected, requests fail at once instead of being queued, because the caller retries.
 */
export async function openRedisStore(address: WitnessAddress, commandWithinMs = 1500): Promise<WitnessStore> {
  const { displayUrl, prefix, db, username, password, ...connection } = address
  // In the bundle, a CommonJS package that is loaded on demand has only a default export.
  const { Redis } = (await import("ioredis")).default
  const options = {
    ...connection,
    lazyConnect: true,
    // That check needs the command INFO. A server that is still loading refuses the scripts anyway.
    enableReadyCheck: false,
    enableOfflineQueue: false,
    autoResendUnfulfilledCommands: false,
    maxRetriesPerRequest: 0,
    connectTimeout: connectWithinMs,
    commandTimeout: commandWithinMs,
    disableClientInfo: true,
    protocol: 2,
    retryStrategy: (times: number) => computeBackoffMs(reconnectBackoff, times - 1),
    // Reconnect if the Redis primary has become a read-only replica. A new connection may reach the new primary.
    reconnectOnError: ({ message }: Error) => message.startsWith("READONLY"),
  } satisfies RedisOptions

  const redis: Redis = new Redis(options)
  let lastError = "not connected"
  // Remember the error, to report it when a request fails. An `error` event without a listener would end the process.
  redis.on("error", (error: Error) => void (lastError = redactError(error, password)))

  // ioredis would go on in database 0 after a refusal, and prints its remarks on passwords past the log.
  const prepare = async () => {
    if (password !== undefined || username !== undefined)
      await redis.call("AUTH", ...(username === undefined ? [] : [username]), password ?? "").catch(allowOpenServer)
    if (db) await redis.call("SELECT", db).catch(explain(`Redis refuses the database ${db}`))
    // Two keys, like a claim's, so that a speaker without addresses is refused too.
    await redis.eval("return 0", 2, `${prefix}claims:`, `${prefix}epoch:`).catch(explain("Redis refuses the claims"))
  }
  let prepared: Promise<void> | undefined
  redis.on("close", () => void (prepared = undefined))

  let connecting: Promise<void> | undefined
  const ensureConnected = async () => {
    if (redis.status === "wait") connecting = redis.connect().catch(() => undefined)
    await connecting
    if (redis.status !== "ready") throw new Error(lastError)
    await (prepared ??= prepare()).catch((error: unknown) => {
      prepared = undefined
      throw error
    })
  }

  const runScripts = async (
    claimant: ClaimingNode,
    queries: readonly WitnessRequest[],
  ): Promise<readonly WitnessResponse[]> => {
    await ensureConnected()
    if (queries.length === 0) await redis.ping()
    // Split the addresses over several short Lua script calls, so that Redis can serve other clients in between. The calls
    // are pipelined, so they take one round trip.
    const batches = Array.from({ length: Math.ceil(queries.length / addressesPerScript) }, async (_, i) => {
      const batch = queries.slice(i * addressesPerScript, (i + 1) * addressesPerScript)
      const { keys, args } = buildScriptArguments(prefix, claimant, batch)
      return parseResponses(await redis.eval(claimLuaScript, keys.length, ...keys, ...args), batch.length)
    })
    return (await Promise.all(batches)).flat()
  }

  return {
    displayUrl,
    close: () => redis.disconnect(),
    // Throw a new, redacted error, because an ioredis error includes the failed command, which can contain the password.
    exchange: (claimant, queries) =>
      runScripts(claimant, queries).catch((error: unknown) => Promise.reject(new Error(redactError(error, password)))),
  }
}

/** A server without a password needs none. */
function allowOpenServer(error: Error): void {
  if (!/without any password configured|no password is set/.test(error.message)) throw error
}

const explain =
  (refusal: string) =>
  ({ name, message }: Error): never => {
    const isCluster = /^(CROSSSLOT|MOVED|CLUSTERDOWN)|cluster mode/.test(message)
    if (isCluster) throw new Error("the witness must be a single Redis server, not a Redis Cluster")
    throw new Error(name === "ReplyError" ? `${refusal}: ${message}` : message)
  }

function buildScriptArguments(prefix: string, { node, macs, ttlMs }: ClaimingNode, queries: readonly WitnessRequest[]) {
  // Each address has two Redis keys: a hash with one record per node, and a counter that numbers new records.
  const keys = queries.flatMap(({ ip }) => [`${prefix}claims:${ip}`, `${prefix}epoch:${ip}`])
  // Encode each operation as the number that `claimLuaScript` expects.
  const operations = queries.map(({ operation }) => {
    // Redis numbers the nodes in the order in which they begin to announce an address.
    // Send the number that this node was given, so that Redis can restore it after a data loss.
    // If this node has no number yet, send 0 to request one.
    if (operation.kind === "claim") return operation.epoch ?? 0
    return -2
  })
  const args: (string | number)[] = [node, macs.join(" "), ttlMs, counterTtlMs, ...operations]
  return { keys, args }
}

/** Returns the error message with the password redacted. */
function redactError(error: unknown, password: string | undefined): string {
  const text = error instanceof Error ? error.message || error.name : "unknown error"
  return password ? text.replaceAll(password, "…") : text
}

/** Parses the reply of `claimLuaScript`. Validates it, because another program may write to the same Redis keys. */
function parseResponses(reply: unknown, expected: number): readonly WitnessResponse[] {
  if (!Array.isArray(reply) || reply.length !== expected) throw new Error("unexpected reply from Redis")
  return reply.map((entry: unknown) => {
    const [own, others] = Array.isArray(entry) ? (entry as unknown[]) : []
    if (!Array.isArray(own) || !Array.isArray(others)) throw new Error("unexpected reply from Redis")
    return omitUndefined({ own: own.length > 0 ? parseClaim(own) : undefined, others: others.map(parseClaim) })
  })
}

function parseClaim(reply: unknown): WitnessClaim {
  const [node, epoch, sinceMs, renewedMs, macs] = Array.isArray(reply) ? (reply as unknown[]) : []
  if (typeof node !== "string" || typeof macs !== "string" || ![epoch, sinceMs, renewedMs].every(Number.isSafeInteger))
    throw new Error("Redis returned a malformed record of which node announces an address")
  const numbers = { epoch: Number(epoch), sinceMs: Number(sinceMs), renewedMs: Number(renewedMs) }
  return { node, macs: macs === "" ? [] : macs.split(" "), ...numbers }
}
