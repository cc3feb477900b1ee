/** Quotes `word`, if needed, so that a POSIX shell reads it as one word. */
export function shellWord(word: string): string {
  return /^[\w/.:=@+,-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
