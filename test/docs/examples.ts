/**
 * Extracts runnable examples from Markdown. A fenced block marked `file=name` is a file, and one
 * marked `output=name` is that file's expected output.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './documents.js';

export interface Examples {
  readonly files: ReadonlyMap<string, string>;
  /** File → what it prints, in the order of the document. */
  readonly outputs: ReadonlyMap<string, string>;
}

export function examplesOf(markdown: string): Examples {
  const files = new Map<string, string>();
  const outputs = new Map<string, string>();
  for (const [, info = '', body = ''] of markdown.matchAll(/^```(.+)\n([\s\S]*?)^```$/gm)) {
    const file = /\bfile=(\S+)/.exec(info)?.[1];
    const output = /\boutput=(\S+)/.exec(info)?.[1];
    if (file !== undefined) files.set(file, body);
    if (output !== undefined) outputs.set(output, body);
  }
  return { files, outputs };
}

/** Imports one file of a document. A `data:` module can import only absolute URLs. */
export function importExample(document: string, name: string) {
  const { files } = examplesOf(readFileSync(join(ROOT, document), 'utf8'));
  const source = files.get(name)?.replace(/(?<=from ')[^']+/g, (it) => import.meta.resolve(it));
  return import(`data:text/javascript,${encodeURIComponent(source ?? '')}`);
}

/** The arguments of every `npm start -- …`, and of every line that starts with `conclave`. */
export function commandLinesOf(markdown: string): string[][] {
  const lines = markdown.matchAll(/(?:npm start --|^ *(?:npx )?conclave) ([^#`\n]+)/gm);
  return [...lines].map(([, words = '']) => words.trim().split(/\s+/));
}
