import { readFileSync } from "node:fs"

interface ProtobufField {
  /** The JSON name of the protobuf field. Empty for an embedded message whose fields are inlined in the parent object. */
  readonly name: string
  /** The type of the protobuf field: a scalar type, `map:` followed by the value type, or the name of a message type. */
  readonly type: string
  readonly isRepeated: boolean
  /** True if the field is omitted from JSON when it is empty. */
  readonly isOptional: boolean
}
export type ProtobufMessage = ReadonlyMap<number, ProtobufField>

interface Messages {
  /** The names of the protobuf message types, keyed by API version and kind, such as `apps/v1 Deployment`. */
  readonly kinds: ReadonlyMap<string, string>
  readonly fields: ReadonlyMap<string, ProtobufMessage>
}

let cached: Messages | undefined

/** Returns the protobuf schemas of the built-in kinds from `protobuf-messages.txt`, generated from Kubernetes' Go types. */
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
