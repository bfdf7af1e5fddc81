/**
 * Parses the histories of Jepsen and Knossos, and porcupine's examples. They list one event per
 * call and one per reply, in time order. An event is either an EDN map,
 *
 *     {:process 0, :type :invoke, :f :write, :value 3}
 *
 * or a log line such as `0 :invoke :write 3`. An event's position serves as its time. The key comes
 * from `:key`, or from the value if every call has a value of the form `[key value]`.
 */
import { HistoryError, type Operation, type OperationResult } from './operation.js';

/** Maps Jepsen's operation names to those of the `kv` model. */
const OPERATIONS: Readonly<Record<string, string>> = {
  ...{ ':read': 'get', ':get': 'get', ':write': 'put', ':put': 'put', ':append': 'append' },
  ...{ ':cas': 'cas', ':delete': 'delete' },
};
const TYPES = [':invoke', ':ok', ':fail', ':info'];

interface Event {
  readonly line: number;
  readonly process: string;
  readonly type: string;
  readonly f: string;
  readonly key: Edn | undefined;
  readonly value: Edn;
}

/** An operation and the line number of its call. */
export type Placed = readonly [operation: Operation, line: number];

const EDN = /^\s*(?:;[^\n]*\s+)*(?:[[(]\s*)?(?:#[\w./-]+\s*)?\{\s*:/;
const LOGGED = /(?:^|\s)(\S+)\s+(:(?:invoke|ok|fail|info))\s+(:\S+)(?:[ \t]+(.*))?$/;

/** How many characters of a log are examined to detect its format. */
const LOG_START = 100_000;

/** Detects a Jepsen history from the start of the text. */
export function isJepsen(text: string): boolean {
  if (/^\s*[[{("]/.test(text) || EDN.test(text)) return EDN.test(text);
  const lines = text.slice(0, LOG_START).split('\n');
  return lines.some((line) => LOGGED.test(line.trimEnd()));
}

export function parseJepsen(text: string): Placed[] {
  const events = EDN.test(text) ? mappedEvents(text) : loggedEvents(text);
  // Skip processes that are not clients, such as the nemesis. They have names, not numbers.
  const own = events.filter(({ process }) => /^\d+$/.test(process));
  const calls = own.filter(({ type }) => type === ':invoke');
  return paired(calls.every(isKeyed) ? own.map(withKey) : own);
}

function mappedEvents(text: string): Event[] {
  const reader = new EdnReader(text);
  const events: Event[] = [];
  while (reader.hasNext()) {
    const { line } = reader;
    const found = read(reader, line);
    for (const it of Array.isArray(found) ? found : [found]) events.push(eventOf(it, line));
  }
  return events;
}

function read(reader: EdnReader, line: number): Edn {
  try {
    return reader.next();
  } catch (cause) {
    throw new HistoryError(line, `not EDN: ${(cause as Error).message}`, { cause });
  }
}

function eventOf(map: Edn, line: number): Event {
  const event = map instanceof Map ? (map as EdnMap) : new Map<Edn, Edn>();
  const [process, type, f] = [':process', ':type', ':f'].map((it) => event.get(it));
  if (typeof process !== 'string' || typeof type !== 'string' || !TYPES.includes(type)) {
    throw new HistoryError(line, 'an event needs :process, and :type :invoke, :ok, :fail or :info');
  }
  return {
    ...{ line, process, type, f: typeof f === 'string' ? f : '' },
    key: event.get(':key'),
    value: event.get(':value') ?? null,
  };
}

/** Extracts the events from a log and ignores all other lines. */
function loggedEvents(text: string): Event[] {
  return text.split('\n').flatMap((content, at): Event[] => {
    const [, process, type, f, value = ''] = LOGGED.exec(content.trimEnd()) ?? [];
    if (process === undefined || type === undefined || f === undefined) return [];
    const line = at + 1;
    const told = value === '' ? null : read(new EdnReader(value), line);
    return [{ line, process, type, f, key: undefined, value: told }];
  });
}

/** Checks for a value of the form `[key value]`, or `[key [old new]]` for a `cas`. */
function isKeyed({ f, key, value }: Event): boolean {
  if (key !== undefined || !Array.isArray(value) || value.length !== 2) return false;
  return f !== ':cas' || Array.isArray(value[1]);
}

function withKey(event: Event): Event {
  if (!isKeyed(event)) return event;
  const [key, value] = event.value as readonly Edn[];
  return { ...event, key, value: value ?? null };
}

function paired(events: readonly Event[]): Placed[] {
  const operations: Placed[] = [];
  /** Maps each process to the index of its pending operation. */
  const calls = new Map<string, number>();
  for (const [at, event] of events.entries()) {
    const { line, process, type } = event;
    const called = calls.get(process);
    if (type === ':invoke') {
      if (called !== undefined) {
        throw new HistoryError(
          line,
          `process ${process} calls again before its previous call has returned`,
        );
      }
      calls.set(process, operations.push([callOf(event, at), line]) - 1);
      continue;
    }
    calls.delete(process);
    const [operation, place] = operations[called ?? -1] ?? [];
    if (operation === undefined || place === undefined) {
      if (type === ':info') continue;
      throw new HistoryError(line, `process ${process} returns without a matching call`);
    }
    // `:info` means that the outcome is unknown, so the operation stays open.
    if (type === ':info') continue;
    const result = resultOf(event);
    operations[called as number] = [{ ...operation, result, return: at }, place];
  }
  return operations;
}

function callOf({ line, process, f, key, value }: Event, at: number): Operation {
  const op = OPERATIONS[f];
  if (op === undefined) {
    const known = Object.keys(OPERATIONS).join(' ');
    throw new HistoryError(line, `the operation ${f || 'without :f'} is not one of ${known}`);
  }
  const written = op === 'cas' && Array.isArray(value) ? value.map(textOf) : textOf(value);
  const asked = op === 'get' ? {} : { value: written };
  const name = key === undefined ? 'register' : (textOf(key) ?? 'nil');
  return { client: process, op, key: name, ...asked, result: null, call: at, return: null };
}

function resultOf({ type, f, value }: Event): OperationResult {
  if (type === ':fail') return { ok: false, error: 'fail' };
  return OPERATIONS[f] === 'get' ? { ok: true, value: textOf(value) } : { ok: true };
}

/** Converts a value to a string, because values are compared as strings. */
function textOf(value: Edn): string | null {
  if (value === null || typeof value === 'string') return value;
  return JSON.stringify(value, (_, it: unknown) => (it instanceof Map ? [...it] : it));
}

// Parses the subset of EDN (Clojure's data notation) that histories use. Numbers, booleans and
// symbols stay as strings, sets become arrays, and tags are dropped.

type Edn = string | null | readonly Edn[] | EdnMap;
type EdnMap = ReadonlyMap<Edn, Edn>;

const CLOSING: Readonly<Record<string, string>> = { '(': ')', '[': ']', '{': '}', '#{': '}' };
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', t: '\t', r: '\r', b: '\b', f: '\f' };

/** Matches whitespace and comments. EDN treats commas as whitespace. */
const SPACE = /(?:[\s,]|;[^\n]*)+/y;
const TOKEN = /"(?:[^"\\]|\\.)*"|#[{_]|[()[\]{}]|\\.[^\s,()[\]{}"]*|[^\s,()[\]{}";]+/sy;

class EdnReader {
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
