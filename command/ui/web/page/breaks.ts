import { html } from "htm/preact"

/** After the slash of `namespace/name`, and between the later groups of a long IPv6 address. */
const places = /(?<=\/)(?=[a-z])|(?<=[\da-f:]{14}:)(?=[\da-f])/

/** Marks where a line may break. A browser takes both for one word, and would break it at any letter. */
export const withBreaks = (text = "") =>
  text.split(places).flatMap((part, i) => (i === 0 ? part : [html`<wbr />`, part]))
