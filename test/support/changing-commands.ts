// Finds the commands that change a node or a cluster, in the pages and in the product's messages.
import fs from "node:fs"
import { withLocalChart } from "./docs.ts"

const flags = String.raw`(?: -\S+(?: [^-\s]\S*)?)*`

/** `kubectl edit` is missing because it only opens an editor. The words beside it describe the change. */
const starts = [
  `kubectl${flags} (?:annotate|apply|cordon|create(?! token)|debug|delete|drain|expose|label|patch|replace|rollout (?:restart|undo)|run|scale|set|taint|uncordon)`,
  `helm${flags} (?:install|rollback|uninstall|upgrade)`,
  "troupe (?:(?:un)?drain(?![^`\n]* --status)|addresses import|cleanup(?=[^`\n]* --yes)|chaos)",
  `(?:ip|bridge|tc)${flags} [a-z]+ (?:add|append|change|del|delete|flush|replace|set)`,
  String.raw`sysctl(?: -q?w| -p|(?= \S+=))`,
  "nft (?:-f|add|delete|flush|insert)",
  `(?:ip6?|eb)tables${flags} -[ADFIP]`,
  "ethtool -[A-Z]|conntrack -[DF]|modprobe|nmcli|firewall-cmd|ufw (?:allow|default|deny|route)",
  "systemctl (?:disable|enable|reload|restart|start|stop)",
]
/** A command ends with its line or its code span. Without an argument, it is only the name of a command. */
const command = new RegExp(`\\b(?:${starts.join("|")}) [^\`\n]+`, "g")
/** Prose names these options without the file or the node that they need. */
const mention = / (-f|drain --wait)$/

/** Lists the changing commands in a text, without their comments. */
export const findChanging = (text: string): readonly string[] =>
  (text.replaceAll(/ *\\\n\s*/g, " ").match(command) ?? [])
    .map((line) => line.replace(/\s+#.*/, "").trim())
    .filter((line) => !mention.test(line))

export const isChanging = (text: string): boolean => findChanging(text).length > 0

/** Lists the changing commands of a page or a source file. `…` stands for a value that the code fills in. */
export function readChanging(file: string): readonly string[] {
  const text = withLocalChart(fs.readFileSync(file, "utf8"))
  return findChanging(file.endsWith(".ts") ? toProse(text) : text)
}

const commentLine = /^\s*(\/\/|\/?\*).*/gm
/** A placeholder of a template literal. It may hold one more level of braces. */
const placeholder = /\$\{(?:[^{}]|\{[^{}]*\})*\}/g

/**
 * Makes source code read like a page: `kubectl delete pod ${name}` becomes `kubectl delete pod …`. A placeholder that itself holds
 * a command stays. Its double quotes become backticks, so that the command ends with its string.
 */
const toProse = (source: string): string =>
  source
    .replaceAll(commentLine, "")
    .replaceAll(placeholder, (code) => (isChanging(code) ? code.replaceAll('"', "`") : "…"))
