/** The first lines of a job's output, which `conclave mapreduce` shows on a terminal. */
import { closeSync, openSync, readSync } from 'node:fs';
import { columnsOf } from '../charts/text-width.js';
import { escapeControls } from './control-characters.js';

const LINES_MAX = 5;
/** Only the start of a file is read, because one line may have any length. */
const HEAD_BYTES = 65_536;

/** Returns the lines indented, escaped, and cut to `columns`. */
export function previewOf(files: readonly string[], columns: number): string[] {
  const lines: string[] = [];
  for (const file of files) {
    const head = headOf(file);
    if (head.length > 0) lines.push(...head.toString().replace(/\n$/, '').split('\n', LINES_MAX));
    if (lines.length >= LINES_MAX || head.length === HEAD_BYTES) break;
  }
  return lines.slice(0, LINES_MAX).map((line) => cutToColumns(`  ${line}`, columns));
}

/** The job has succeeded, so a file that this user cannot read is only left out. */
function headOf(file: string): Buffer {
  const head = Buffer.alloc(HEAD_BYTES);
  let descriptor: number | undefined;
  try {
    descriptor = openSync(file, 'r');
    return head.subarray(0, readSync(descriptor, head));
  } catch {
    return Buffer.alloc(0);
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

function cutToColumns(line: string, columns: number): string {
  let shown = '';
  for (const character of line) {
    const longer = shown + escapeControls(character);
    if (columnsOf(longer) >= columns) return `${shown}…`;
    shown = longer;
  }
  return shown;
}
