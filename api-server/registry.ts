import type { EmbeddedApiServerCrd } from "./definition.ts"
import { type ApiResourceDefinition, getApiVersion } from "./kinds/kind.ts"
import type { MutableJsonObject } from "./object.ts"
import { type ApiVersionConverter, createKindsFromCrd } from "./kinds/custom.ts"

/** The resource kinds that the embedded API server currently serves: the built-in kinds, and those of each registered CRD. */
export class ResourceKindRegistry {
  readonly #builtin: readonly ApiResourceDefinition[]
  readonly #custom = new Map<string, readonly ApiResourceDefinition[]>()
  readonly #conversions: Readonly<Record<string, ApiVersionConverter>>
  #byPath = new Map<string, ApiResourceDefinition>()
  #kinds: readonly ApiResourceDefinition[] = []
  #openApi: MutableJsonObject | undefined

  /** `conversions` maps a CRD name, such as `bgppeers.metallb.io`, to the function that converts between its API versions. */
  constructor(builtin: readonly ApiResourceDefinition[], conversions: Readonly<Record<string, ApiVersionConverter>>) {
    this.#builtin = builtin
    this.#conversions = conversions
    this.#index()
  }

  get kinds(): readonly ApiResourceDefinition[] {
    return this.#kinds
  }

  /** Returns the OpenAPI index, which is cached until the served resource kinds change. Computing it takes about 40 ms. */
  getOpenApiIndex(compute: () => MutableJsonObject): MutableJsonObject {
    this.#openApi ??= compute()
    return this.#openApi
  }

  find(group: string, version: string, resource: string): ApiResourceDefinition | undefined {
    return this.#byPath.get(`${group}/${version}/${resource}`)
  }

  findByKind(apiVersion: string, kind: string): ApiResourceDefinition | undefined {
    return this.kinds.find((row) => row.kind === kind && getApiVersion(row) === apiVersion)
  }

  define(definition: EmbeddedApiServerCrd): readonly ApiResourceDefinition[] {
    const name = `${definition.spec.names.plural}.${definition.spec.group}`
    const kinds = createKindsFromCrd(definition, this.#conversions[name])
    this.#custom.set(name, kinds)
    this.#index()
    return kinds
  }

  remove(name: string): readonly ApiResourceDefinition[] {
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
