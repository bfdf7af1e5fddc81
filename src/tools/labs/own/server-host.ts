/**
 * The `Host` of one incarnation of a user's Raft. It checks each call, and collects the effects of
 * a step in order. The server performs them after the user's code has returned, so that a simulated
 * crash between two effects never has to pass through that code.
 */
import type { Micros } from '../../../../actors/ports.js';
import type { ProgramHost } from '../../sim/program.js';
import type { Command, Host } from './interface.js';
import { Misuse } from './misuse.js';
import { isCount } from './own-state.js';
import { brief, copyPlain, isUnchanged, typeOf } from './plain-data.js';
import type { UserServerContext } from './user-servers.js';

export interface Disk {
  state: unknown;
  snapshot: string | undefined;
}

export type Effect =
  | { readonly type: 'send'; readonly to: string; readonly message: unknown }
  | { readonly type: 'persist'; readonly disk: Disk; readonly erasesSnapshot: boolean }
  | { readonly type: 'apply'; readonly index: number; readonly command: Command | null }
  | { readonly type: 'install'; readonly index: number; readonly snapshot: string }
  | { readonly type: 'log'; readonly text: string };

export interface Timer {
  readonly deadline: Micros;
  readonly micros: Micros;
  readonly callback: () => void;
}

export interface HostContext extends UserServerContext<Disk> {
  /** Returns the number of messages that a server may send within one simulated second. */
  messagesMax(): number;
}

const MILLI = 1000;
const SECOND = 1_000_000;
const TIMERS_MAX = 2000;
const EFFECTS_MAX = 30_000;
/**
 * Each `persist` of a step keeps a copy of the log, so a loop that appends and persists would run
 * out of memory before `EFFECTS_MAX`. The longest log in a test has about 1,000 entries.
 */
const PERSISTS_MAX = 3000;
/** As in Node.js, a delay is at least 1 ms and fits into 31 bits. */
const DELAY_MS = { min: 1, max: 2 ** 31 - 1 };

/**
 * Rounds the fraction to 32 binary digits, so that sums and differences of times are exact. With a
 * plain division, `now() - start` can be 99.99999999999994 in the callback of a timer of 100 ms.
 */
function toMillis(micros: Micros): number {
  const fraction = (micros % MILLI) / MILLI;
  return Math.trunc(micros / MILLI) + Math.round(fraction * 2 ** 32) / 2 ** 32;
}

export class ServerHost {
  /** The object that the user's code gets. Its methods also work without `this`. */
  readonly api: Host;
  /** The pending timers, in the order in which they were set. */
  readonly timers = new Map<number, Timer>();
  /** The effects of the current step. */
  readonly effects: Effect[] = [];
  /** The first error, even if the user's code or XState has caught it. */
  failure: { readonly error: unknown } | undefined;
  readonly #sim: ProgramHost;
  readonly #context: HostContext;
  /** The objects that this step has sent, each with its latest copy and the stack of that call. */
  readonly #sent = new Map<unknown, { readonly copy: unknown; readonly call: Error | undefined }>();
  /** The disk after the effects so far. */
  #disk: Disk;
  /** The calls of `persist` in the current step. */
  #persists = 0;
  #lastTimer = 0;
  #window = { startedAt: 0, messages: 0 };

  constructor(sim: ProgramHost, context: HostContext) {
    this.#sim = sim;
    this.#context = context;
    this.#disk = context.disk;
    this.api = {
      me: context.name,
      peers: context.servers.filter((it) => it !== context.name),
      send: (to, message) => this.#send(to, message),
      persist: (state, snapshot) => this.#persist(state, snapshot ?? undefined),
      readState: () => copyPlain(this.#disk.state, 'read', 'state') ?? undefined,
      readSnapshot: () => this.#disk.snapshot,
      apply: (message) => this.#apply(message),
      setTimeout: (callback, ms) => this.#setTimeout(callback, ms),
      clearTimeout: (timer) => void this.timers.delete(timer as number),
      now: () => toMillis(sim.clock.now()),
      random: () => sim.random.uint32() / 2 ** 32,
    };
  }

  fail(error: unknown): void {
    this.failure ??= { error };
  }

  refuse(problem: string): never {
    const error = new Misuse(problem);
    this.fail(error);
    throw error;
  }

  /**
   * Call this at the end of a step. A change in a later step is not reported: a message may share
   * entries with the log, which changes for its own reasons.
   */
  checkSentMessages(): void {
    for (const [message, { copy, call }] of this.#sent) {
      if (isUnchanged(message, copy)) continue;
      const error = new Misuse(
        `changed its ${typeOf(copy)} after sending it. The receiver gets ${brief(copy)}, not ` +
          `${brief(message)}. Finish a message before host.send, and copy arrays that you keep`,
      );
      this.fail(Object.assign(error, { stack: call?.stack }));
    }
    if (this.#sent.size > 0) this.#sent.clear();
  }

  /** Ends the step, and returns its effects. */
  takeEffects(): Effect[] {
    this.#persists = 0;
    return this.effects.splice(0);
  }

  #add(effect: Effect): void {
    if (this.effects.push(effect) <= EFFECTS_MAX) return;
    this.refuse('is in an endless loop, which was stopped after 30,000 calls of the host');
  }

  #send(to: string, message: unknown): void {
    const { servers, messagesMax, now } = this.#context;
    if (!servers.includes(to) || typeof message !== 'object' || message === null) {
      this.refuse(
        `called host.send(${brief(to)}, ${brief(message, 1)}). ` +
          'Pass a name from host.peers, and an object',
      );
    }
    if (now() >= this.#window.startedAt + SECOND) this.#window = { startedAt: now(), messages: 0 };
    if (++this.#window.messages > messagesMax()) {
      this.refuse(
        `floods the network: it has sent ${messagesMax()} messages in a second, most recently ` +
          `${typeOf(message)}. Look for a send in an endless loop, a reply that causes another ` +
          'request, or timers that are too short or never cleared',
      );
    }
    const copy = copyPlain(message, 'sent', 'message');
    // Stacks are expensive, so only the replay for a story or for the visualizer takes them.
    this.#sent.set(message, { copy, call: this.#sim.observe && new Error() });
    this.#add({ type: 'send', to, message: copy });
  }

  #persist(state: unknown, snapshot: string | undefined): void {
    if (snapshot !== undefined && typeof snapshot !== 'string') {
      this.refuse(`persisted ${brief(snapshot)} as its snapshot. Pass the string from snapshot()`);
    }
    if (++this.#persists > PERSISTS_MAX)
      this.refuse('is in an endless loop, which was stopped after 3,000 calls of host.persist');
    const erasesSnapshot = !snapshot && this.#disk.snapshot !== undefined;
    this.#disk = { state: copyPlain(state, 'persisted', 'state'), snapshot: snapshot || undefined };
    this.#add({ type: 'persist', disk: this.#disk, erasesSnapshot });
  }

  #apply(message: unknown): void {
    const { index, command, snapshot } = Object(message);
    const isCommand = command === null || ['number', 'string'].includes(typeof command);
    if (!isCount(index) || index === 0 || !(isCommand || typeof snapshot === 'string')) {
      this.refuse(
        `called host.apply(${brief(message)}). Pass { index, command } or { index, snapshot }. ` +
          'The first index is 1. The command is the argument of start(), or null for a no-op',
      );
    }
    this.#add(
      typeof snapshot === 'string'
        ? { type: 'install', index, snapshot }
        : { type: 'apply', index, command },
    );
  }

  #setTimeout(callback: () => void, ms: number): number {
    if (typeof callback !== 'function' || typeof ms !== 'number' || Number.isNaN(ms)) {
      this.refuse(
        `set a timer with (${brief(callback)}, ${brief(ms)}). Pass a function and milliseconds`,
      );
    }
    if (this.timers.size >= TIMERS_MAX) {
      this.refuse(`has ${TIMERS_MAX} pending timers. Clear a timer before you set it again`);
    }
    const micros = Math.ceil(Math.min(DELAY_MS.max, Math.max(DELAY_MS.min, ms)) * MILLI);
    this.timers.set(++this.#lastTimer, {
      deadline: this.#sim.clock.now() + micros,
      micros,
      callback,
    });
    return this.#lastTimer;
  }
}
