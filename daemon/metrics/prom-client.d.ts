// prom-client's main module also loads its Pushgateway, cluster and OpenTelemetry code, which no daemon uses.
declare module "prom-client/lib/registry.js" {
  export { Registry as default } from "prom-client"
}
