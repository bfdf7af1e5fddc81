/** Filters events by level, rate-limits repeats, and formats each event as one line. */
import type { LogLevel } from '../../../actors/ports.js';
import { type EventLoop, THREAD_LOOP, type Timer } from '../../runtime/support/event-loop.js';
import type { EventName, LogEvent } from './events.js';

export const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const;
export const LOG_FORMATS = ['text', 'json'] as const;
export type LogFormat = (typeof LOG_FORMATS)[number];

/**
 * One log event. It has further fields that depend on `event`, such as `term` and `durationMs`.
 *
 * @example
 * await startTelemetry({ onLog: ({ level, message, ...fields }) => pino[level](fields, message) });
 */
export interface LogRecord {
  /** ISO 8601, in UTC. */
  readonly time: string;
  readonly level: LogLevel;
  readonly event: EventName;
  /** The replica, group, server or thread that the event is about. */
  readonly source: string;
  readonly message: string;
  /** The number of similar events before this one that were not logged. */
  readonly suppressed?: number;
  readonly [field: string]: unknown;
}

/** In each window, the first `BURST` similar events are logged, and then only the last one. */
const WINDOW_MS = 10_000;
export const BURST = 10;
/** The kinds of events that one window tells apart. All further kinds count as one per level. */
export const KINDS_MAX = 2_048;
const KIND_LENGTH_MAX = 120;
/** A longer message is truncated. */
const MESSAGE_LENGTH_MAX = 4_096;

interface Repeats {
  count: number;
  last: LogRecord;
}

export class Log {
  readonly #minimum: number;
  readonly #write: (record: LogRecord) => void;
  readonly #loop: Pick<EventLoop, 'after' | 'cancel' | 'unixMs'>;
  readonly #window = new Map<string, Repeats>();
  #timer: Timer | undefined;

  constructor(
    level: LogLevel,
    write: (record: LogRecord) => void,
    loop: Pick<EventLoop, 'after' | 'cancel' | 'unixMs'> = THREAD_LOOP,
  ) {
    this.#minimum = LOG_LEVELS.indexOf(level);
    this.#write = write;
    this.#loop = loop;
  }

  add({ level, event, source, message: whole, fields }: LogEvent): void {
    if (LOG_LEVELS.indexOf(level) < this.#minimum) return;
    const time = new Date(this.#loop.unixMs()).toISOString();
    const isLong = whole.length > MESSAGE_LENGTH_MAX;
    const message = isLong ? `${whole.slice(0, MESSAGE_LENGTH_MAX)}…` : whole;
    const record: LogRecord = { time, level, event, source, message, ...fields };
    const own = kindOf(record);
    const kind = this.#window.has(own) || this.#window.size < KINDS_MAX ? own : level;
    const repeats = this.#window.get(kind) ?? { count: 0, last: record };
    this.#window.set(kind, repeats);
    repeats.last = record;
    this.#timer ??= this.#startWindow();
    if (++repeats.count <= BURST) this.#write(record);
  }

  /** Ends the window. Logs the last event of each limited kind, with the count of the others. */
  flush(): void {
    this.#loop.cancel(this.#timer);
    this.#timer = undefined;
    const limited = [...this.#window.values()].filter(({ count }) => count > BURST);
    this.#window.clear();
    for (const { count, last } of limited.sort((a, b) => (a.last.time < b.last.time ? -1 : 1))) {
      const suppressed = count - BURST - 1;
      this.#write(suppressed === 0 ? last : { ...last, suppressed });
    }
  }

  #startWindow(): Timer {
    const timer = this.#loop.after(WINDOW_MS, () => this.flush());
    // The window must not keep the process alive.
    (timer as { unref?: () => void }).unref?.();
    return timer;
  }
}

/**
 * Events are similar if they differ only in numbers and in the client's address. The moves of two
 * shards are not similar.
 */
function kindOf({ level, event, source, message, shard = '', client = '' }: LogRecord): string {
  const words = message
    .replace(String(client), '')
    .replace(/\d+(\.\d+)?( m?s\b)?/g, '#')
    .slice(0, KIND_LENGTH_MAX);
  return `${level} ${event} ${source} ${shard} ${words}`;
}

/** Control characters, line separators, and characters that reverse the direction of text. */
const UNSAFE = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;

/** Formats a record as one line, without the final newline. No text can add a line to it. */
export function formatRecord(record: LogRecord, format: LogFormat): string {
  const line = format === 'json' ? JSON.stringify(record) : textOf(record);
  return line.replace(UNSAFE, (it) => {
    return it === '\n' ? '\\n' : `\\u${it.charCodeAt(0).toString(16).padStart(4, '0')}`;
  });
}

function textOf({ time, level, event, source, message, suppressed }: LogRecord): string {
  const repeats = suppressed === undefined ? '' : ` (${suppressed} similar lines suppressed)`;
  return `${time} ${level.toUpperCase().padEnd(5)} [${event}] ${source}: ${message}${repeats}`;
}
