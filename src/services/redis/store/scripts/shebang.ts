/**
 * Parses the `#!` line. A script may use it to declare flags (`#!lua flags=no-writes`), and a
 * library must use it to declare its name (`#!lua name=locks`).
 */
import { stringOf } from '../../../../../actors/codec/byte-strings.js';

export interface Shebang {
  /** The source without the `#!` line. The line break is kept, so line numbers do not change. */
  readonly source: Uint8Array;
  /** Undefined if there is no `#!` line. The command then decides whether the script may write. */
  readonly flags: ReadonlySet<string> | undefined;
}

export const FLAGS = new Set([
  ...['no-writes', 'allow-oom', 'allow-stale'],
  ...['no-cluster', 'allow-cross-slot-keys'],
]);
const LINE_FEED = 0x0a;

/** Parses the `#!` line of a script. Returns an error message if it is invalid. */
export function readShebang(script: Uint8Array): Shebang | string {
  if (stringOf(script.subarray(0, 2)) !== '#!') return { source: script, flags: undefined };
  const end = script.indexOf(LINE_FEED);
  if (end < 0) return 'Invalid script shebang';
  const [engine = '', ...options] = stringOf(script.subarray(0, end)).trim().split(/\s+/);
  if (engine !== '#!lua') return `Unexpected engine in script shebang: ${engine}`;
  const flags = new Set<string>();
  for (const option of options) {
    if (!option.startsWith('flags=')) return `Unknown lua shebang option: ${option}`;
    const given = option.slice('flags='.length);
    for (const flag of given === '' ? [] : given.split(',')) {
      if (!FLAGS.has(flag)) return `Unexpected flag in script shebang: ${flag}`;
      flags.add(flag);
    }
  }
  return { source: script.subarray(end), flags };
}

export const BAD_NAME =
  'Library names can only contain letters, numbers, or underscores(_) and must be at least one ' +
  'character long';

/** Validates a library or function name. Its length is limited because it becomes a key. */
export function isName(text: string): boolean {
  return /^\w{1,1024}$/.test(text);
}

/** Parses the `#!` line of a library. Returns an error message if it is invalid. */
export function readLibraryHead(
  library: Uint8Array,
): { name: string; source: Uint8Array } | string {
  if (stringOf(library.subarray(0, 2)) !== '#!') return 'Missing library metadata';
  const end = library.indexOf(LINE_FEED);
  if (end < 0) return 'Invalid library metadata';
  const [engine = '', ...options] = stringOf(library.subarray(2, end)).trimEnd().split(/\s+/);
  let name: string | undefined;
  for (const option of options) {
    if (!/^name=/i.test(option)) return `Invalid metadata value given: ${option}`;
    if (name !== undefined) return 'Invalid metadata value, name argument was given multiple times';
    name = option.slice('name='.length).replace(/^(["'])(.*)\1$/, '$2');
  }
  if (name === undefined) return 'Library name was not given';
  if (!isName(name)) return BAD_NAME;
  if (engine.toLowerCase() !== 'lua') return `Engine '${engine}' not found`;
  return { name, source: library.subarray(end) };
}
