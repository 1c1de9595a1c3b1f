/** Counts the rows that a text takes in a terminal with 80 columns. */
export const countRows = (text: string): number => text.match(/.{1,80}|^$/gm)?.length ?? 0
