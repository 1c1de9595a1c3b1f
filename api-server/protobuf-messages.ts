import { readFileSync } from "node:fs"

export interface ProtobufField {
  /** The field's name in JSON. It is empty for an inlined message. */
  readonly name: string
  /** The field's type: a scalar, `map:` followed by a type, or the name of another message. */
  readonly type: string
  readonly isRepeated: boolean
  /** True if the field is omitted from JSON when it is empty. */
  readonly isOptional: boolean
}
export type ProtobufMessage = ReadonlyMap<number, ProtobufField>

interface Messages {
  /** Message names by API version and kind, such as `apps/v1 Deployment`. */
  readonly kinds: ReadonlyMap<string, string>
  readonly fields: ReadonlyMap<string, ProtobufMessage>
}

let cached: Messages | undefined

/**
 * Returns the protobuf field numbers of the built-in kinds. `protobuf-messages.txt` was generated from Kubernetes' Go
 * types.
 */
export function loadProtobufMessages(): Messages {
  cached ??= parse(readFileSync(new URL("./protobuf-messages.txt", import.meta.url), "utf8"))
  return cached
}

function parse(text: string): Messages {
  const [kinds = "", messages = ""] = text.trim().split("\n\n")
  return {
    kinds: new Map(
      kinds.split("\n").map((line) => {
        const [apiVersion = "", message = ""] = line.split(" ")
        return [`${apiVersion} ${message.slice(message.lastIndexOf(".") + 1)}`, message]
      }),
    ),
    fields: new Map(
      messages.split("\n").map((line) => {
        const [name = "", fields = ""] = line.split(": ")
        return [name, new Map(fields === "" ? [] : fields.split(", ").map(parseField))]
      }),
    ),
  }
}

function parseField(text: string): [number, ProtobufField] {
  const [number, name = "", type = ""] = text.split(" ")
  return [
    Number(number),
    {
      name: name === "." ? "" : name.replace("?", ""),
      type: type.startsWith("map:") ? type : type.replace("*", ""),
      isRepeated: type.endsWith("*") && !type.startsWith("map:"),
      isOptional: name.endsWith("?"),
    },
  ]
}
