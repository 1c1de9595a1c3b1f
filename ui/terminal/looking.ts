/** What the person at the keyboard looks at. */
export interface Looking {
  /** Empty: everything. */
  readonly filter: string
  /** Keys go into the filter. */
  readonly isTyping: boolean
  readonly onlyProblems: boolean
  readonly isHelpShown: boolean
  /** The first row of the Services. */
  readonly from: number
}

export const everything: Looking = { filter: "", isTyping: false, onlyProblems: false, isHelpShown: false, from: 0 }

export const matches = ({ filter }: Looking, text: string): boolean => text.toLowerCase().includes(filter.toLowerCase())

const page = 10
const longestFilter = 60

/** What a key changes. Undefined: it is none of the screen's keys. */
export function press(looking: Looking, key: string): Looking | undefined {
  if (looking.isTyping) return typed(looking, key)
  const scroll = (by: number): Looking => ({ ...looking, from: Math.max(0, looking.from + by) })
  switch (key) {
    case "/":
      return { ...looking, isTyping: true, isHelpShown: false }
    case "p":
      return { ...looking, onlyProblems: !looking.onlyProblems, from: 0 }
    case "?":
      return { ...looking, isHelpShown: !looking.isHelpShown }
    case "escape":
      return everything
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

function typed(looking: Looking, key: string): Looking {
  if (key === "escape") return { ...looking, filter: "", isTyping: false, from: 0 }
  if (key === "enter") return { ...looking, isTyping: false }
  if (key === "backspace") return { ...looking, filter: looking.filter.slice(0, -1), from: 0 }
  if (key.length > 1 || looking.filter.length >= longestFilter) return looking
  return { ...looking, filter: looking.filter + key, from: 0 }
}
