/** Handles text whose lines end in a carriage return alone. */

/** Converts CR line endings to LF. If line feeds separate the lines, a CR is data and stays. */
export function withLineFeeds(text: string): string {
  return text.trimEnd().includes('\n') ? text : text.replaceAll(/\r\n?/g, '\n');
}
