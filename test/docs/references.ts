/**
 * Finds broken references in comments and strings: to documents, sections, files and rule codes.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { pathsBelow } from '../paths-below.js';
import { anchorsOf, DOCUMENTS } from './documents.js';

const FOLDERS = ['machines', 'actors', 'src', 'test', 'bench', 'build', 'lint', 'docs'];
const IS_SOURCE = /^(?!docs).*\.(?:[cm]?[jt]s|css|html)$/;

/** Its examples name on purpose what is not there. */
const EXAMPLES = 'test/docs/references.test.ts';

const COMMENT = /^\s*(?:\/\/|\/?\*).*|\/\/ .*/gm;
/** Between the lines of one comment. */
const LINE_BREAK = /\n\s*(?:\*(?!\/)|\/\/) ?/g;

/** A heading of a document of ours: `docs/inside/rules.md#known-faults`. */
const HEADING = /\b(docs\/[\w/-]+\.md)#([\w-]+)/g;
/** A section is of a published paper; further ones of the same follow behind a comma. */
const SECTION = /(?<!(?:Raft|thesis|MapReduce|and|[,;]) ?|§)§+ ?\d[\d.]*/g;
/** Numbers at the end of a test's name: of rows, or cases, that stand elsewhere. */
const NUMBERS = /^test\(.* \(\d{1,2}(?:(?:, |–|-)\d{1,2})*\)['`]/gm;
const CODE = /(?<![\w.#-])(?:[A-K]\d{1,2}|[LS]\d{1,2}[a-z]?)(?![\w.]*\w)/g;
/** A code needs no document before it. */
const DOCUMENT_AND_CODE = /\b[A-Z]{4,} [A-LS]\d{1,2}\b/g;
/** Codes in a string end it, as in `'It waits (J4).'`, or are in the `source` of a chart. */
const IN_STRING = /\([^()\n]+\)(?=\.?['’`])|\bsource: '.*/g;
const FILE =
  /(?<![\w.])(?!Node\.js|Next\.js)(?:[\w@.-]+\/)*[\w-]{2,}(?:\.(?:test|system|long))*\.(?:[cm]?[jt]s|md|css|html|svg|grit)\b/g;
/** A document's name in capitals, such as that of the README. */
const CAPITALS = /(?<![A-Z])[A-Z]{5,}(?![A-Z])/g;
/** Abbreviations in comments that no code has. */
const ABBREVIATIONS = [
  'ASCII',
  'POSIX',
  'SPARK',
  'TAOCP',
  'XMODEM',
  'WHATWG',
  'CONCLOG',
  'CONCSNP',
];

export class References {
  /** Path from the root → text. */
  readonly sources: ReadonlyMap<string, string>;
  readonly #files: readonly string[];
  readonly #headings: ReadonlySet<string>;
  readonly #rules: ReadonlySet<string>;
  readonly #capitals: ReadonlySet<string>;

  constructor(root: string, rules: Iterable<string>) {
    const paths = FOLDERS.flatMap((folder) => {
      const names = pathsBelow(join(root, folder));
      return names.map((name) => posix.join(folder, name));
    });
    this.#files = [...paths, ...readdirSync(root)].map((path) => `/${path}`);
    this.#rules = new Set(rules);
    this.#headings = new Set(
      DOCUMENTS.flatMap((path) => {
        const anchors = anchorsOf(readFileSync(join(root, path), 'utf8'));
        return [...anchors].map((anchor) => `${path}#${anchor}`);
      }),
    );
    this.sources = new Map(
      paths
        .filter((path) => IS_SOURCE.test(path) && path !== EXAMPLES)
        .map((path) => [path, readFileSync(join(root, path), 'utf8')]),
    );
    const code = [...this.sources.values()].map((text) => text.replace(COMMENT, '')).join('\n');
    const documents = DOCUMENTS.map((path) => posix.basename(path, '.md'));
    this.#capitals = new Set([...(code.match(CAPITALS) ?? []), ...documents, ...ABBREVIATIONS]);
  }

  /** The references in a source that lead nowhere. */
  lostIn(text: string): string[] {
    const comments = (text.match(COMMENT) ?? []).join('\n');
    const whole = text.replace(LINE_BREAK, ' ');
    const named = `${comments}\n${(text.match(IN_STRING) ?? []).join('\n')}`;
    return [
      ...(whole.match(SECTION) ?? []),
      ...(text.match(NUMBERS) ?? []),
      ...(whole.match(HEADING) ?? []).filter((heading) => !this.#headings.has(heading)),
      ...(whole.match(DOCUMENT_AND_CODE) ?? []),
      ...(named.match(CODE) ?? []).filter((code) => !this.#rules.has(code)),
      ...(comments.match(FILE) ?? []).filter((name) => !this.#isThere(name)),
      ...(comments.match(CAPITALS) ?? []).filter((word) => !this.#capitals.has(word)),
    ];
  }

  /** Also a file that the build makes of one that is there. */
  #isThere(name: string): boolean {
    const path = posix.join('/', name.replace(/^(?:\.\.?\/)+/, '').replace(/^dist\//, ''));
    const source = path.replace(/\.([cm]?)js$/, '.$1ts');
    return this.#files.some((it) => it.endsWith(path) || it.endsWith(source));
  }
}
