/** Word wrapping with a hanging indent. */

/** Wraps `text` to `columns`, to the right of `head`. Long words are not split. */
export function hanging(head: string, text: string, columns: number): string {
  const lines: string[] = [];
  let line = head;
  let isFresh = true;
  for (const word of text.split(' ')) {
    if (!isFresh && line.length + 1 + word.length > columns) {
      lines.push(line);
      line = ' '.repeat(head.length);
      isFresh = true;
    }
    line += isFresh ? word : ` ${word}`;
    isFresh = false;
  }
  return [...lines, line].join('\n');
}
