import { omitUndefined } from "../common/omit-undefined.ts"
import { UserError } from "../common/user-error.ts"
import { setTimeout } from "node:timers/promises"

/** A Kubernetes object as JSON. */
export interface LabObject {
  readonly apiVersion: string
  readonly kind: string
  readonly metadata: {
    readonly name: string
    readonly namespace?: string
    readonly labels?: Readonly<Record<string, string>>
    readonly annotations?: Readonly<Record<string, string>>
    readonly resourceVersion?: string
  }
  readonly [field: string]: unknown
}

/** A minimal Kubernetes client. Requests throw a UserError if the server refuses them. */
export interface KubeClient {
  readonly url: string
  /** Creates the object, or merges it into the existing one. */
  apply(object: LabObject): Promise<void>
  /** Writes the status subresource of an object that exists. */
  status(object: LabObject): Promise<void>
  remove(object: LabObject): Promise<void>
  list(path: string): Promise<readonly LabObject[]>
  /** Watches a collection until `signal` aborts, and reconnects after errors. */
  watch(
    path: string,
    on: (type: "ADDED" | "MODIFIED" | "DELETED", object: LabObject) => void,
    signal: AbortSignal,
  ): void
}

const plurals: Readonly<Record<string, string>> = {
  Namespace: "namespaces",
  Node: "nodes",
  Pod: "pods",
  Service: "services",
  EndpointSlice: "endpointslices",
  IPAddressPool: "ipaddresspools",
  L2Advertisement: "l2advertisements",
  BGPAdvertisement: "bgpadvertisements",
  BGPPeer: "bgppeers",
  BFDProfile: "bfdprofiles",
  AddressSource: "addresssources",
  Secret: "secrets",
  ServiceL2Status: "servicel2statuses",
}

/** Returns the API path of the collection that contains the object. */
export function getCollectionPath(
  object: Pick<LabObject, "apiVersion" | "kind"> & { namespace?: string | undefined },
): string {
  const root = object.apiVersion.includes("/") ? `/apis/${object.apiVersion}` : `/api/${object.apiVersion}`
  const scope = object.namespace === undefined ? "" : `/namespaces/${object.namespace}`
  return `${root}${scope}/${plurals[object.kind]}`
}

/** Returns a minimal client for an API server without authentication. */
export function createKubeClient(url: string): KubeClient {
  const call = async (method: string, path: string, body?: unknown, type = "application/json") => {
    const response = await fetch(
      url + path,
      omitUndefined({
        method,
        headers: { "content-type": type },
        body: body === undefined ? undefined : JSON.stringify(body),
      }),
    )
    const answer = (await response.json()) as LabObject & {
      message?: string
      items?: LabObject[]
    }
    return { status: response.status, answer }
  }

  const check = (description: string, { status, answer }: Awaited<ReturnType<typeof call>>) => {
    if (status >= 300) throw new UserError(`${description}: ${answer.message ?? `HTTP ${status}`}`)
    return answer
  }

  const getObjectPath = (object: LabObject) => {
    const { namespace, name } = object.metadata
    return `${getCollectionPath({ ...object, namespace })}/${name}`
  }

  return {
    url,
    async apply(object) {
      const { name, namespace } = object.metadata
      const created = await call("POST", getCollectionPath({ ...object, namespace }), object)
      if (created.status !== 409) return void check(`cannot create ${object.kind} ${name}`, created)
      const patched = await call("PATCH", getObjectPath(object), object, "application/merge-patch+json")
      check(`cannot change ${object.kind} ${name}`, patched)
    },

    async status(object) {
      const { status } = object
      const patched = await call("PATCH", `${getObjectPath(object)}/status`, { status }, "application/merge-patch+json")
      check(`cannot write the status of ${object.kind} ${object.metadata.name}`, patched)
    },

    async remove(object) {
      check(`cannot delete ${object.kind} ${object.metadata.name}`, await call("DELETE", getObjectPath(object)))
    },

    watch(path, on, signal) {
      void keepWatching(url + path, on, signal)
    },

    async list(path) {
      return check(`cannot list ${path}`, await call("GET", path)).items ?? []
    },
  }
}

async function keepWatching(url: string, on: Parameters<KubeClient["watch"]>[1], signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    try {
      const response = await fetch(`${url}?watch=true`, { signal })
      for await (const line of readLines(response)) {
        const { type, object } = JSON.parse(line) as { type: string; object: LabObject }
        if (type === "ADDED" || type === "MODIFIED" || type === "DELETED") on(type, object)
      }
    } catch {
      // Ignore the error. A failed watch request is sent again, unless the caller has stopped watching.
    }
    if (!signal.aborted) await setTimeout(200)
  }
}

async function* readLines(response: Response): AsyncGenerator<string> {
  let rest = ""
  for await (const chunk of response.body?.pipeThrough(new TextDecoderStream()) ?? []) {
    const lines = (rest + chunk).split("\n")
    rest = lines.pop() ?? ""
    yield* lines.filter((line) => line !== "")
  }
}
