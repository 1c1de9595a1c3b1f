/** The view settings of `troupe top` that the user changes with the keyboard, such as the filter and the scroll position. */
export interface ViewState {
  /** The text that rows must contain. An empty filter matches everything. */
  readonly filter: string
  /** True while the user edits the filter. */
  readonly isTyping: boolean
  readonly isProblemsOnly: boolean
  readonly isHelpShown: boolean
  /** Index of the first visible row. */
  readonly from: number
}

/** The view settings of `troupe top` at startup. The Escape key restores them. */
export const initialViewState: ViewState = {
  filter: "",
  isTyping: false,
  isProblemsOnly: false,
  isHelpShown: false,
  from: 0,
}

/** Returns true if the text contains the filter, ignoring case. */
export const matchesFilter = ({ filter }: ViewState, text: string): boolean =>
  text.toLowerCase().includes(filter.toLowerCase())

const page = 10
const maxFilterLength = 60

/** Returns the view settings of `troupe top` after a key press, or undefined if the key has no function. */
export function applyKey(state: ViewState, key: string): ViewState | undefined {
  if (state.isTyping) return editFilter(state, key)
  const scroll = (by: number): ViewState => ({ ...state, from: Math.max(0, state.from + by) })
  switch (key) {
    case "/":
      return { ...state, isTyping: true, isHelpShown: false }
    case "p":
      return { ...state, isProblemsOnly: !state.isProblemsOnly, from: 0 }
    case "?":
      return { ...state, isHelpShown: !state.isHelpShown }
    case "escape":
      return initialViewState
    case "up":
      return scroll(-1)
    case "down":
      return scroll(1)
    case "page-up":
      return scroll(-page)
    case "page-down":
      return scroll(page)
    default:
      return undefined
  }
}

function editFilter(state: ViewState, key: string): ViewState {
  if (key === "escape") return { ...state, filter: "", isTyping: false, from: 0 }
  if (key === "enter") return { ...state, isTyping: false }
  if (key === "backspace") return { ...state, filter: state.filter.slice(0, -1), from: 0 }
  if (key.length > 1 || state.filter.length >= maxFilterLength) return state
  return { ...state, filter: state.filter + key, from: 0 }
}
