/**
 * Counts commands and error replies in memory that the Redis thread shares with the main thread.
 * The counts survive a restart of that thread and `CONFIG RESETSTAT`. The label values are fixed,
 * because a client chooses the name of an unknown command, and a script chooses its error prefix.
 */
import type { AddSample } from '../../../store/telemetry/metrics.js';
import { GROUPS } from '../store/command-rows.js';

const COMMANDS: readonly string[] = [
  'unknown',
  ...GROUPS.flatMap(([, rows]) => rows.map(([name]) => name)),
];
const CODES: readonly string[] = (
  'other ERR ASK BUSY BUSYKEY CLUSTERDOWN CROSSSLOT DISKFULL EXECABORT MOVED NOAUTH NOPROTO ' +
  'NOSCRIPT NOTBUSY OOM READONLY TIMEOUT TRYAGAIN WRONGPASS WRONGTYPE'
).split(' ');

const COMMAND_INDEX = new Map(COMMANDS.map((name, at) => [name, at]));
const CODE_INDEX = new Map(CODES.map((code, at) => [code, at]));
const CLIENTS = COMMANDS.length + CODES.length;

export class CommandStats {
  readonly buffer: SharedArrayBuffer;
  /** The commands, then the error codes, then the number of clients. */
  readonly #counts: Float64Array;

  constructor(buffer = new SharedArrayBuffer((CLIENTS + 1) * Float64Array.BYTES_PER_ELEMENT)) {
    this.buffer = buffer;
    this.#counts = new Float64Array(buffer);
  }

  countCommand(name = 'unknown'): void {
    this.#increment(COMMAND_INDEX.get(name) ?? 0);
  }

  countError(prefix: string, words: string): void {
    // A write that timed out has the prefix `ERR`, so that clients do not retry it.
    const code = prefix === 'ERR' && words.includes('the outcome is unknown') ? 'TIMEOUT' : prefix;
    this.#increment(COMMANDS.length + (CODE_INDEX.get(code) ?? 0));
  }

  setClients(count: number): void {
    this.#counts[CLIENTS] = count;
  }

  /** Leaves out the commands that were never sent. Error counts start at 0, for alerts. */
  collect(add: AddSample): void {
    for (const [at, command] of COMMANDS.entries()) {
      if (at === 0 || this.#counts[at] !== 0) add('commands_total', this.#counts[at], { command });
    }
    for (const [at, code] of CODES.entries()) {
      add('command_errors_total', this.#counts[COMMANDS.length + at], { code });
    }
    add('connected_clients', this.#counts[CLIENTS]);
  }

  #increment(at: number): void {
    this.#counts[at] = (this.#counts[at] as number) + 1;
  }
}
