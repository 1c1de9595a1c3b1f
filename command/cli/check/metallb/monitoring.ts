import { getObjectId, formatObjectId } from "../../../admin/manifests/objects.ts"
import { type JsonObject, asArray, getObjectAt, asString } from "../../../../common/json.ts"
import { createMigrationFinding, type MigrationFinding } from "../finding.ts"
import { hasTrait } from "../../../admin/metallb/versions.ts"
import type { DetectedInstallation } from "../installed.ts"
import type { HelmRelease } from "./release.ts"
import { getEffectiveValue } from "./settings.ts"
import type { MigratedWorkload } from "./workloads.ts"
import { getPodTemplate } from "../../../../kubernetes/objects.ts"
import { linkPage } from "../../../../common/release.ts"

/** Reports how the migration to Troupe changes a daemon's metrics endpoint and Prometheus scrape annotations. */
export function* checkScraping(
  workload: MigratedWorkload,
  installed: DetectedInstallation,
  release: HelmRelease | undefined,
): Iterable<MigrationFinding> {
  const { component, live, before, after } = workload
  const wasHttp = hasTrait(installed, "servesPlainMetrics")
  const oldPort = before.get("--port") ?? (wasHttp ? "7472" : "9120")
  const port = after && getEffectiveValue(component, after, "--port")
  if (wasHttp)
    yield createMigrationFinding(
      "different",
      `${component} metrics`,
      `HTTP port ${oldPort} becomes HTTPS port ${port ?? "9120 by default"}, named metricshttps. Scrapes need a bearer token. Update your own scrape configuration (${linkPage("docs/guides/monitoring.md")}).`,
    )

  const annotations = getPodTemplate(live).metadata?.annotations ?? {}
  if (annotations["prometheus.io/scrape"] !== "true" || port === undefined) return
  const isGenerated =
    installed.by === "manifests" || getObjectAt(release?.values, "prometheus")["scrapeAnnotations"] === true
  const next: JsonObject = {
    ...annotations,
    ...(isGenerated && { "prometheus.io/port": port, "prometheus.io/scheme": "https" }),
    ...getObjectAt(release?.values, component, "podAnnotations"),
  }

  const formatEndpoint = (all: JsonObject, defaultPort: string) =>
    `${asString(all["prometheus.io/scheme"]) || "http"} port ${asString(all["prometheus.io/port"]) || defaultPort}`
  const from = formatEndpoint(annotations, oldPort)
  const to = formatEndpoint(next, port)
  const served = `https port ${port}`
  const subject = `${component} scrape annotations`

  if (to !== served)
    yield createMigrationFinding(
      "first",
      subject,
      `The prometheus.io annotations would tell Prometheus to scrape ${to}, but Troupe serves metrics on ${served}. Update the annotations.`,
    )
  else if (from === to)
    yield createMigrationFinding(
      "same",
      subject,
      `The prometheus.io annotations need no change. Prometheus will continue to scrape ${to}.`,
    )
  else
    yield createMigrationFinding(
      "different",
      subject,
      `The prometheus.io annotations will tell Prometheus to scrape ${to} instead of ${from}.`,
    )
}

/** The `metallb_` metrics that Troupe exports. */
const exportedMetrics = [
  /^metallb_allocator_((ipv[46]_)?addresses(_in_use)?|services_allocated)_total$/,
  /^metallb_bfd_((control|echo)_packet_(in|out)put|session_up|session_(up|down)_events|zebra_notifications)$/,
  /^metallb_bgp_((announced|pending|received)_prefixes_total|session_up|updates_total(_received)?)$/,
  /^metallb_bgp_((keepalives|opens|total)_(sent|received)|(notifications|route_refresh)_sent)$/,
  /^metallb_k8s_client_(config_(loaded|stale)_bool|update_errors_total|updates_total)$/,
  /^metallb_(layer2_(gratuitous_sent|requests_received|responses_sent)|speaker_announced)$/,
]

/**
 * Checks whether the user's PrometheusRules use metrics that the migration removes. `keepsFrrK8s` is true if an external
 * frr-k8s stays installed and continues to export its metrics.
 */
export function* checkPrometheusRules(
  objects: readonly JsonObject[],
  release: HelmRelease | undefined,
  keepsFrrK8s: boolean,
): Iterable<MigrationFinding> {
  const isOfChart = (object: JsonObject) =>
    release?.objects.some(
      (rendered) =>
        rendered.object["kind"] === object["kind"] &&
        getObjectId(rendered.object, "").name === getObjectId(object, "").name,
    ) === true
  const rulesBySource = new Map(
    objects
      .filter((object) => object["kind"] === "PrometheusRule" && !isOfChart(object))
      .map((object) => [
        formatObjectId(getObjectId(object, "")),
        asArray(getObjectAt(object, "spec")["groups"]).flatMap((group) => asArray(getObjectAt(group)["rules"])),
      ]),
  ).set("value prometheus.prometheusRule.extraAlerts", [
    ...asArray(getObjectAt(release?.values, "prometheus", "prometheusRule")["extraAlerts"]),
  ])

  const recorded = new Set([...rulesBySource.values()].flat().map((rule) => getObjectAt(rule)["record"]))
  const isAvailable = (name: string) =>
    recorded.has(name) ||
    (keepsFrrK8s && name.startsWith("frrk8s_")) ||
    exportedMetrics.some((pattern) => pattern.test(name))

  for (const [source, rules] of rulesBySource) {
    const names = [...new Set(rules.flatMap((rule) => findMetricNames(asString(getObjectAt(rule)["expr"]))))]
    const missing = names.filter((name) => !isAvailable(name))
    const hint = missing.some((name) => name.startsWith("frrk8s_"))
      ? " In your Prometheus rules, change the metric name prefix frrk8s_ to metallb_."
      : ""
    if (missing.length > 0)
      yield createMigrationFinding("lost", source, `Troupe does not export ${missing.join(", ")}.${hint}`)
    else if (names.length > 0)
      yield createMigrationFinding(
        "same",
        source,
        `All MetalLB metrics that these Prometheus rules use still exist after the migration (${names.length} checked).`,
      )
  }
}

/**
 * Returns the names of MetalLB's metrics in a PromQL expression. Generic metrics such as `go_*` are included if their label
 * selector contains "metallb".
 */
const findMetricNames = (expression: string): readonly string[] =>
  expression.match(/(?<![\w:"])((metallb|frrk8s)_[\w:]+|(go|certwatcher)_\w+(?=\s*\{[^{}]*metallb))/g) ?? []
