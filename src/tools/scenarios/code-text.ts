/** Writes a code such as `notLeader` as words, for the results that the visualizer shows. */
export function codeText(code = 'unknown'): string {
  return code.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`).trim();
}
