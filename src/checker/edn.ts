/**
 * Parses the subset of EDN (Clojure's data notation) that histories use. Numbers, booleans and
 * symbols stay as strings, sets become arrays, and tags are dropped.
 */

export type Edn = string | null | readonly Edn[] | EdnMap;
export type EdnMap = ReadonlyMap<Edn, Edn>;

const CLOSING: Readonly<Record<string, string>> = { '(': ')', '[': ']', '{': '}', '#{': '}' };
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', t: '\t', r: '\r', b: '\b', f: '\f' };

/** Matches whitespace and comments. EDN treats commas as whitespace. */
const SPACE = /(?:[\s,]|;[^\n]*)+/y;
const TOKEN = /"(?:[^"\\]|\\.)*"|#[{_]|[()[\]{}]|\\.[^\s,()[\]{}"]*|[^\s,()[\]{}";]+/sy;

export class EdnReader {
  readonly #text: string;
  #at = 0;
  #line = 1;
  #counted = 0;

  constructor(text: string) {
    this.#text = text;
  }

  /** The current line number, starting at 1. */
  get line(): number {
    for (; this.#counted < this.#at; this.#counted++) {
      if (this.#text[this.#counted] === '\n') this.#line++;
    }
    return this.#line;
  }

  /** Skips whitespace. Returns false at the end of the input. */
  hasNext(): boolean {
    this.#take(SPACE);
    return this.#at < this.#text.length;
  }

  /** Reads the next value. Throws a `SyntaxError` if it is missing or malformed. */
  next(): Edn {
    const token = this.#token();
    if (token === undefined || /^[)\]}]$/.test(token)) {
      throw new SyntaxError(
        token === undefined ? 'unexpected end of input' : `unexpected '${token}'`,
      );
    }
    const closing = CLOSING[token];
    if (closing !== undefined) {
      const parts = this.#until(closing);
      return token === '{' ? mapOf(parts) : parts;
    }
    if (token === '#_') {
      this.next();
      return this.next();
    }
    if (token.startsWith('#')) return this.next();
    if (token.startsWith('"')) return unescaped(token);
    return token === 'nil' ? null : token;
  }

  #until(closing: string): Edn[] {
    const parts: Edn[] = [];
    while (this.hasNext()) {
      if (this.#text.startsWith('#_', this.#at)) {
        this.#at += 2;
        this.next();
        continue;
      }
      if (this.#text[this.#at] === closing) {
        this.#at++;
        return parts;
      }
      parts.push(this.next());
    }
    throw new SyntaxError(`'${closing}' is missing`);
  }

  #token(): string | undefined {
    return this.hasNext() ? this.#take(TOKEN) : undefined;
  }

  #take(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0];
    this.#at += found?.length ?? 0;
    return found;
  }
}

function mapOf(parts: readonly Edn[]): EdnMap {
  const map = new Map<Edn, Edn>();
  for (let at = 0; at < parts.length; at += 2) map.set(parts[at] ?? null, parts[at + 1] ?? null);
  return map;
}

function unescaped(token: string): string {
  return token
    .slice(1, -1)
    .replaceAll(/\\(?:u([0-9a-fA-F]{4})|(.))/gs, (_, code: string | undefined, sign: string) =>
      code === undefined ? (ESCAPES[sign] ?? sign) : String.fromCharCode(Number.parseInt(code, 16)),
    );
}
