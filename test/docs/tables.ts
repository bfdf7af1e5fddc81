/** Generates the documentation tables that follow a `<!-- table: NAME -->` marker. */
import type { OptionTable } from '../../src/tools/cli/options.js';

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const cells = rows.map((row) => row.map((it) => it.replace(/\|/g, '\\|')));
  const lines = [head, head.map(() => '---'), ...cells].map((it) => `| ${it.join(' | ')} |`);
  return `${lines.join('\n').replace(/\| {2}(?=\|)/g, '| ')}\n`;
}

export function commandTable(options: OptionTable): string {
  return table(
    ['flag of `conclave serve`', 'default', 'meaning'],
    Object.values(options).map(({ flags, text, shown }) => {
      return [`\`${flags.join(', ')}\``, shown ?? '', text];
    }),
  );
}

/** The document with its tables made by `make`, which is given the name of each. */
export function withTables(markdown: string, make: (name: string) => string | undefined): string {
  const marked = /(<!-- table: (.+?) -->\n)(?:(\n?)(?:\|.*\n)+)?/g;
  return markdown.replace(marked, (old, marker: string, name: string, gap = '') => {
    const made = make(name);
    return made === undefined ? old : `${marker}${gap}${made}`;
  });
}
