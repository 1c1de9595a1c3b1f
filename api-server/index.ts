export type { EmbeddedApiServerCrd } from "./definition.ts"
export type { KubeObject } from "./object.ts"
export { type EmbeddedApiServer, type EmbeddedApiServerOptions, startEmbeddedApiServer } from "./server.ts"
