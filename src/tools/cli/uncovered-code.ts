/** Finds the production code that no seed executed, for `conclave sim --coverage`. */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { SourceMap, type SourceMapPayload } from 'node:module';
import type { RunCode } from './code-coverage.js';

/** The root of the compiled output. */
const BUILD = new URL('../../../', import.meta.url);
/** Folders whose files all count towards coverage. */
const WHOLE = ['machines/', 'actors/', 'src/services/redis/store/', 'src/services/redis/lua/'];
/** The production code. Outside `WHOLE`, only the files that the simulator loads count. */
const PRODUCT = [
  'machines/',
  'actors/',
  'src/services/redis/',
  'src/store/',
  'src/runtime/storage/',
];

export function isProduct(url: string): boolean {
  if (url.endsWith('/msgpackr.cjs')) return false;
  return PRODUCT.some((folder) => url.startsWith(BUILD.href + folder));
}

export interface UncoveredBlock {
  /** The range in the compiled file: `from` is inclusive, `to` is exclusive. */
  readonly from: number;
  readonly to: number;
  /** The path relative to the project root. */
  readonly file: string;
  readonly line: number;
  /** The number of lines that the block spans. */
  readonly lines: number;
  /** The first line of the block. */
  readonly text: string;
  /** The whole source line if the block starts in the middle of a single line, otherwise null. */
  readonly within: string | null;
}

export interface CodeReport {
  readonly code: readonly UncoveredBlock[];
  /** Files in which at least one seed executed code. */
  readonly ranFiles: readonly string[];
  /** Files in which no seed executed code. Their blocks are not listed in `code`. */
  readonly idleFiles: readonly string[];
}

/** Merges the coverage of all worker threads and computes the uncovered blocks. */
export class UncoveredCode {
  readonly #known = new Map<string, Uint8Array>();
  readonly #texts = new Map<string, string>();
  /** Files in which at least one seed executed code. */
  readonly #active = new Set<string>();
  /** The idle files of the reports passed to `addReport`. Undefined if no report was added. */
  #reportedIdle: Set<string> | undefined;

  add(code: RunCode): void {
    for (const url of Object.keys(code)) this.#active.add(url);
    this.addLoaded(code);
  }

  /** Adds code that ran at module load. It counts as covered, but does not mark a file active. */
  addLoaded(code: RunCode): void {
    for (const [url, pieces] of Object.entries(code)) {
      const known = this.#known.get(url) ?? new Uint8Array(this.#textOf(url).length);
      this.#known.set(url, known);
      for (let at = 0; at < pieces.length; at += 2) known.fill(1, pieces[at], pieces[at + 1]);
    }
  }

  /**
   * Merges the report of another run of the same build. In each file in which that run executed
   * code, everything counts as covered except the blocks that the report lists.
   */
  addReport({ code: pieces, ranFiles, idleFiles }: CodeReport): void {
    const ran = new Set(ranFiles);
    this.#reportedIdle = new Set([...(this.#reportedIdle ?? []), ...idleFiles]);
    for (const url of productFiles()) {
      const text = this.#textOf(url);
      const { file } = new Places(url, text);
      if (!ran.has(file)) continue;
      const gaps = pieces.filter((it) => it.file === file).flatMap(({ from, to }) => [from, to]);
      this.add({ [url]: [0, ...gaps, text.length] });
    }
  }

  /** Returns a hash that identifies this build. Only reports of the same build can be merged. */
  build(): string {
    const hash = createHash('sha256');
    for (const url of productFiles()) hash.update(this.#textOf(url));
    return hash.digest('hex').slice(0, 16);
  }

  /** Returns the uncovered blocks of the active files. An uncalled function is one block. */
  pieces(): readonly UncoveredBlock[] {
    return [...this.#active].sort().flatMap((url) => this.#piecesOf(url));
  }

  /** Returns the files in which at least one seed executed code. */
  ranFiles(): readonly string[] {
    return [...this.#active].sort().map((url) => new Places(url, this.#textOf(url)).file);
  }

  /** Returns the production files that define functions but in which no seed called a function. */
  idleFiles(): readonly string[] {
    if (this.#reportedIdle !== undefined) {
      const ran = new Set(this.ranFiles());
      return [...this.#reportedIdle].filter((file) => !ran.has(file)).sort();
    }
    const found: string[] = [];
    for (const url of productFiles()) {
      if (this.#active.has(url)) continue;
      const isWhole = WHOLE.some((folder) => url.startsWith(BUILD.href + folder));
      if (!isWhole && !this.#known.has(url)) continue;
      const text = this.#textOf(url);
      const isWorth = this.#known.has(url)
        ? this.#piecesOf(url).length > 0
        : /\bfunction\b|=>|\) \{/.test(withoutComments(text));
      if (isWorth) found.push(new Places(url, text).file);
    }
    return found.sort();
  }

  #piecesOf(url: string): readonly UncoveredBlock[] {
    const known = this.#known.get(url) as Uint8Array;
    const text = this.#textOf(url);
    const places = new Places(url, text);
    const found: UncoveredBlock[] = [];
    for (let from = known.indexOf(0); from >= 0;) {
      const next = known.indexOf(1, from);
      const to = next < 0 ? known.length : next;
      const trimmed = codeWithin(text.slice(from, to));
      if (trimmed !== undefined) found.push(places.pieceOf(from + trimmed[0], from + trimmed[1]));
      from = next < 0 ? -1 : known.indexOf(0, next);
    }
    return found;
  }

  #textOf(url: string): string {
    const text = this.#texts.get(url) ?? readFileSync(new URL(url), 'utf8');
    this.#texts.set(url, text);
    return text;
  }
}

/** Returns the URLs of the compiled production files. */
function productFiles(): readonly string[] {
  return PRODUCT.flatMap((folder) => {
    const names = readdirSync(new URL(folder, BUILD), { recursive: true }) as string[];
    const files = names.filter((name) => name.endsWith('.js')).sort();
    return files.map((name) => new URL(folder + name, BUILD).href).filter(isProduct);
  });
}

/** Keeps the offsets of the code. */
function withoutComments(code: string): string {
  return code.replace(/\/\*[\s\S]*?\*\/|\/\/.*/g, (comment) => ' '.repeat(comment.length));
}

/** Returns the range of real code in `piece`, or undefined if it has only brackets and comments. */
function codeWithin(piece: string): readonly [from: number, to: number] | undefined {
  const plain = withoutComments(piece);
  const from = plain.search(/[^\s{})\];,:?&|.=>]/);
  if (from < 0) return undefined;
  // Trim the closing brace of a block, but keep that of a function.
  const isBlock = plain.slice(0, from).includes('{');
  return [from, (isBlock ? plain.replace(/[\s}]+$/, '') : plain.trimEnd()).length];
}

/** Maps offsets in a compiled file to source lines, if the file has a source map. */
class Places {
  readonly #text: string;
  readonly file: string;
  readonly #lines: readonly string[];
  readonly #map: SourceMap | undefined;

  constructor(url: string, text: string) {
    this.#text = text;
    const map = new URL(`${url}.map`);
    const payload = existsSync(map)
      ? (JSON.parse(readFileSync(map, 'utf8')) as unknown)
      : undefined;
    const { sources = [], sourcesContent = [] } = (payload ?? {}) as Partial<SourceMapPayload>;
    const written = sources[0] ?? '';
    const [source] = sourcesContent;
    this.#map = source === undefined ? undefined : new SourceMap(payload as SourceMapPayload);
    this.#lines = (source ?? text).split('\n');
    const root = source === undefined ? BUILD : new URL('../', BUILD);
    this.file = (source === undefined ? url : new URL(written, url).href).slice(root.href.length);
  }

  pieceOf(from: number, to: number): UncoveredBlock {
    const [line, column] = this.#placeOf(from);
    const [last] = this.#placeOf(to - 1);
    const lines = Math.max(1, last - line + 1);
    const whole = (this.#lines[line] ?? '').trim();
    // For a one-line block, show only the uncovered part, taken from the compiled code.
    const rest = (this.#lines[line] ?? '').slice(column).trim();
    const text = (lines > 1 && rest) || this.#text.slice(from, to).split('\n', 1).join();
    const within = whole.startsWith(text) || lines > 1 ? null : whole;
    const { file } = this;
    return { from, to, file, line: line + 1, lines, text: text.replace(/\s+/g, ' '), within };
  }

  #placeOf(offset: number): readonly [line: number, column: number] {
    const before = this.#text.slice(0, offset).split('\n');
    const [line, column] = [before.length - 1, before.at(-1)?.length ?? 0];
    if (this.#map === undefined) return [line, column];
    const entry = this.#map.findEntry(line, column);
    return 'originalLine' in entry ? [entry.originalLine, entry.originalColumn] : [0, 0];
  }
}
