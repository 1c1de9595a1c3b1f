import type { JsonObject } from "../../kubernetes/schema/json.ts"
import type { Crd } from "./definition.ts"
import { type ServedKind, getApiVersion } from "./kinds/kind.ts"
import { type VersionConverter, createKindsFromCrd } from "./kinds/custom.ts"

/** The resource kinds that the embedded API server currently serves: the built-in kinds, and those of each registered CRD. */
export class KindRegistry {
  readonly #builtin: readonly ServedKind[]
  readonly #custom = new Map<string, readonly ServedKind[]>()
  readonly #conversions: Readonly<Record<string, VersionConverter>>
  #byPath = new Map<string, ServedKind>()
  #kinds: readonly ServedKind[] = []
  #openApi: JsonObject | undefined

  /** `conversions` maps a CRD name, such as `bgppeers.metallb.io`, to the function that converts between its API versions. */
  constructor(builtin: readonly ServedKind[], conversions: Readonly<Record<string, VersionConverter>>) {
    this.#builtin = builtin
    this.#conversions = conversions
    this.#index()
  }

  get kinds(): readonly ServedKind[] {
    return this.#kinds
  }

  /** Returns the OpenAPI index, which is cached until the served resource kinds change. Computing it takes about 40 ms. */
  getOpenApiIndex(compute: () => JsonObject): JsonObject {
    this.#openApi ??= compute()
    return this.#openApi
  }

  find(group: string, version: string, resource: string): ServedKind | undefined {
    return this.#byPath.get(`${group}/${version}/${resource}`)
  }

  findByKind(apiVersion: string, kind: string): ServedKind | undefined {
    return this.kinds.find((row) => row.kind === kind && getApiVersion(row) === apiVersion)
  }

  define(definition: Crd): readonly ServedKind[] {
    const name = `${definition.spec.names.plural}.${definition.spec.group}`
    const kinds = createKindsFromCrd(definition, this.#conversions[name])
    this.#custom.set(name, kinds)
    this.#index()
    return kinds
  }

  remove(name: string): readonly ServedKind[] {
    const kinds = this.#custom.get(name) ?? []
    this.#custom.delete(name)
    this.#index()
    return kinds
  }

  #index(): void {
    this.#openApi = undefined
    this.#kinds = [...this.#builtin, ...[...this.#custom.values()].flat()]
    this.#byPath = new Map(this.kinds.map((kind) => [`${kind.group}/${kind.version}/${kind.resource}`, kind]))
  }
}
