import { controllerFlags, speakerFlags } from "../../../../daemon/flags/daemon.ts"
import type { Flag } from "../../../../daemon/flags/parse.ts"
import {
  isObject,
  type JsonObject,
  getObjectAt,
  asString,
  asStringArray,
  asObjectArray,
} from "../../../../common/json.ts"
import type { MetallbComponent } from "../installed.ts"
import type { Container } from "../../../../kubernetes/objects.ts"

/**
 * The flags (`--log-level`) and environment variables (`GOGC`) of a daemon, with their values. An environment variable that is
 * equivalent to a flag is stored under the flag's name. For a downward API variable, the value is the field path.
 */
export type WorkloadSettings = ReadonlyMap<string, string>

const flags = { controller: controllerFlags, speaker: speakerFlags }

/** Returns Troupe's flag definition for a `--flag` or its environment variable, or undefined if there is none. */
export const findFlag = (component: MetallbComponent, settingName: string): Flag | undefined =>
  flags[component].find(({ name, env }) => [`--${name}`, env].includes(settingName))

/** Reads the settings from a container's `command`, `args` and `env`. */
export function readSettings(component: MetallbComponent, container: Container): WorkloadSettings {
  const settings = new Map<string, string>()
  function set(setting: string, value: string): void {
    const flag = findFlag(component, setting)
    settings.set(flag === undefined ? setting : `--${flag.name}`, value)
  }

  for (const { name, value, valueFrom } of asObjectArray(container.env))
    set(
      asString(name),
      isObject(valueFrom) ? asString(valueFrom.fieldRef?.fieldPath) || JSON.stringify(valueFrom) : asString(value),
    )

  const words = [...asStringArray(container.command), ...asStringArray(container.args)]
  for (const [index, word] of words.entries()) {
    const [, name, value] = /^--?([^=]+)(?:=(.*))?$/s.exec(word) ?? []
    const next = words[index + 1]
    if (name !== undefined) set(`--${name}`, value ?? (next === undefined || next.startsWith("-") ? "true" : next))
  }
  return settings
}

/** Maps each command-line flag of a daemon to the key of the Helm value that sets the flag. */
export const getHelmValueKeys = (component: MetallbComponent): Readonly<Record<string, string>> => ({
  "--port": "prometheus.metricsPort",
  "--health-probe-port": `${component}.livenessProbe.port`,
  "--log-level": `${component}.logLevel`,
  "--lb-class": "loadBalancerClass",
  "--tls-cipher-suites": "tls.cipherSuites",
  "--tls-curve-preferences": "tls.curvePreferences",
  "--tls-min-version": "tls.minVersion",
  ...(component === "controller"
    ? { "--webhook-mode": "controller.webhookMode" }
    : {
        "--ignore-exclude-lb": "speaker.ignoreExcludeLB",
        "--ml-wan-config": "speaker.wanConfig",
        "--ml-bindaddr": "speaker.memberlist.mlBindAddrOverride",
        "--ml-bindport": "speaker.memberlist.mlBindPort",
        "--ml-secret-key-path": "speaker.memberlist.mlSecretKeyPath",
        "--gratuitous-arp-interval": "speaker.gratuitousARPInterval",
        "--bgp-debounce-timeout": "speaker.bgpDebounceTimeout",
        "--frrk8s-namespace": "frrk8s.namespace",
        "--frrk8s-secret-passthrough": "frrk8s.secretPassthrough",
      }),
})

/** The release name, chart name and values with which Helm would render Troupe's chart. */
export interface HelmChartInput {
  readonly releaseName: string
  /** The chart's name: `metallb`, or the alias of the subchart. */
  readonly chartName: string
  readonly values: JsonObject
}

/**
 * Predicts a daemon's flags and environment variables after Troupe replaces MetalLB.
 * A test checks the result against Helm.
 */
export function predictSettings(
  component: MetallbComponent,
  /** The user's Helm release name and values. Omit this argument for an installation from plain YAML manifests. */
  chart?: HelmChartInput,
): WorkloadSettings {
  const readValue = (key: string): string => {
    const found = key.split(".").reduce<unknown>((at, name) => getObjectAt(at)[name], chart?.values)
    return typeof found === "number" || found === true ? String(found) : asString(found)
  }

  const { prefix, labels } = computeChartNames(chart)
  const own = getObjectAt(chart?.values, component)
  const hasGossip = getObjectAt(chart?.values, "speaker", "memberlist")["enabled"] !== false
  const replacesFrrK8s = chart === undefined || (readValue("frrk8s.enabled") && !readValue("frrk8s.external"))
  const draining = getObjectAt(own, "connectionDraining")["enabled"]
  const secretKey = `${component}MetricsTLSSecret`
  const defaults = {
    "--node-name": "spec.nodeName",
    "--pod-name": "metadata.name",
    "--history-dir": component === "speaker" ? "/var/lib/troupe" : "/dev/shm/troupe",
    "--ml-secret-name": readValue("speaker.secretName") || `${prefix}memberlist`,
    "--metrics-cert-dir": (readValue(`tls.${secretKey}`) || readValue(`prometheus.${secretKey}`)) && "/etc/metrics",
    METALLB_BGP_TYPE: readValue("speaker.frr.enabled") ? "frr" : readValue("frrk8s.external") && "frr-k8s",
    ...(component === "controller"
      ? { "--deployment": `${prefix}controller`, "--leader-elect-required": "true" }
      : {
          "--host": "status.hostIP",
          "--ml-bindaddr": "status.podIP",
          "--ml-bindport": "7946",
          "--ml-labels": labels,
          "--frrk8s-namespace": replacesFrrK8s ? "metadata.namespace" : "",
          "--ml-secret-key-path": "/etc/ml_secret_key",
          "--connection-draining": hasGossip ? (typeof draining === "boolean" ? String(draining) : "auto") : "",
        }),
  }

  const fromValues = Object.entries(getHelmValueKeys(component)).map(([flag, key]) => [flag, readValue(key)] as const)
  const isRendered = (setting: string) =>
    setting === "--bgp-debounce-timeout"
      ? defaults.METALLB_BGP_TYPE === "frr"
      : hasGossip || !/^--(ml-(?!wan)|deployment)/.test(setting)
  const extra: JsonObject = { args: own["extraArgs"], env: component === "speaker" ? own["extraEnv"] : [] }
  return new Map([
    ...[...Object.entries(defaults), ...fromValues].filter(([setting, text]) => text !== "" && isRendered(setting)),
    ...readSettings(component, extra),
  ])
}

/** Computes the chart's name prefix and speaker labels, as `templates/_names.tpl` does. */
function computeChartNames(chart: HelmChartInput | undefined): {
  readonly prefix: string
  readonly labels: string
} {
  if (chart === undefined) return { prefix: "", labels: "app=metallb,component=speaker" }
  const { releaseName, chartName, values } = chart
  const name = asString(values["nameOverride"]) || chartName
  const fullName =
    asString(values["fullnameOverride"]) || (releaseName.includes(name) ? releaseName : `${releaseName}-${name}`)
  return { prefix: `${fullName}-`, labels: `app.kubernetes.io/name=${name},app.kubernetes.io/component=speaker` }
}

/** Returns the value of a daemon's flag or environment variable, or Troupe's default if it is not set. */
export const getEffectiveValue = (
  component: MetallbComponent,
  settings: WorkloadSettings,
  setting: string,
): string | undefined => settings.get(setting) ?? findFlag(component, setting)?.default
