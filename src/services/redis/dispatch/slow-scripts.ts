/**
 * Supports `SCRIPT KILL` and `FUNCTION KILL`. A log entry cannot be killed, because all replicas
 * must execute it completely. If `busy-reply-threshold` is short, the leader therefore first runs
 * each script as a read-only trial, which has no effect and can be abandoned.
 *
 * If the trial finishes without writing, its result is the reply. If it attempts a write, the
 * script goes through the log. If it runs out of steps, it is repeated with twice as many.
 */

import type { EventLoop } from '../../../runtime/support/event-loop.js';
import { DeferredReply } from '../clients/deferred-reply.js';
import type { Settings } from '../clients/settings.js';
import { TOO_MANY_STEPS } from '../lua/lua.js';
import type { ClientServices } from '../port/port-services.js';
import { bulk, refusal, wordAt } from '../protocol/arguments.js';
import { sendSingle } from '../requests/send-single.js';
import type { Store } from '../requests/store.js';
import { type Step, StoreRequest } from '../requests/store-request.js';
import type { CommandSpec } from '../store/commands.js';
import { NOT_BUSY } from '../store/errors.js';
import { type ErrorReply, isError, type Reply } from '../store/reply.js';
import { type Argv, type Command, encodeTrial } from '../store/request.js';
import { CROSS_SLOT } from './placement.js';

/**
 * Trials are disabled if `busy-reply-threshold` is at least this long, because the step limit would
 * end the script before the threshold is reached.
 */
const THRESHOLD_MS_MAX = 1000;
/**
 * Extra time before the first trial counts as slow. It covers the network round trip and the
 * creation of the interpreter.
 */
const WAY_MS = 100;
/**
 * The step limits of the first and the last trial. The first allows a few milliseconds of
 * execution, and the last a few seconds.
 */
const STEPS_FIRST = 2 ** 20;
const STEPS_LAST = 2 ** 29;

/** The command whose `KILL` subcommand stops the script. */
type Killer = 'script' | 'function';

interface ScriptTrial {
  readonly killer: Killer;
  readonly argv: Argv;
  readonly beganMs: number;
  /** A trial has run out of steps, so the script itself is slow and the grace period is over. */
  isRepeated: boolean;
  readonly done: (reply: Reply) => void;
}

function busy({ killer }: ScriptTrial): ErrorReply {
  const way = `${killer.toUpperCase()} KILL`;
  return refusal(`BUSY Redis is busy running a script. You can only call ${way}.`);
}

const KILLED = refusal('ERR Script killed by user with SCRIPT KILL...');

export function isKill({ group }: CommandSpec, argv: Argv): boolean {
  return group === 'scripting' && argv.length === 2 && wordAt(argv, 1).toLowerCase() === 'kill';
}

function isStatistics({ name }: CommandSpec, argv: Argv): boolean {
  return name === 'function' && wordAt(argv, 1).toLowerCase() === 'stats';
}

export class SlowScripts {
  readonly #store: Store;
  readonly #settings: Pick<Settings, 'busyThresholdMs'>;
  readonly #loop: EventLoop;
  readonly #tried = new Set<ScriptTrial>();

  constructor(services: ClientServices, loop: EventLoop) {
    this.#store = services.store;
    this.#settings = services.settings;
    this.#loop = loop;
  }

  /** Returns true if the command gets a trial run. Such a command is never batched. */
  tries({ group, kind }: CommandSpec): boolean {
    if (group !== 'scripting' || kind === 'connection') return false;
    return this.#settings.busyThresholdMs < THRESHOLD_MS_MAX;
  }

  /** Returns the `BUSY` error for a command while a script has exceeded the threshold. */
  refusalOf(spec: CommandSpec, argv: Argv): ErrorReply | undefined {
    if (this.#tried.size === 0) return undefined;
    if (spec.flags.includes('allow_busy') || isKill(spec, argv)) return undefined;
    const [slow] = this.#slow();
    if (slow?.killer === 'function' && isStatistics(spec, argv)) return undefined;
    return slow && busy(slow);
  }

  /** Adds the running function, if there is a slow one, to the reply to `FUNCTION STATS`. */
  withRunning(spec: CommandSpec, argv: Argv, step: Step): Step {
    const slow = this.#slow().find(({ killer }) => killer === 'function');
    if (slow === undefined || !isStatistics(spec, argv) || !(step instanceof StoreRequest)) {
      return step;
    }
    const running = [
      [bulk('name'), slow.argv[1] ?? null],
      [bulk('command'), slow.argv],
      [bulk('duration_ms'), Math.floor(this.#loop.elapsedMs() - slow.beganMs)],
    ] as const;
    const finish = (reply: Reply): Reply => {
      if (isError(reply)) return reply;
      const [, ...rest] = (reply as { readonly map: readonly (readonly [Reply, Reply])[] }).map;
      return { map: [[bulk('running_script'), { map: running }], ...rest] };
    };
    return new StoreRequest({ ...step, finish });
  }

  /** `SCRIPT KILL` and `FUNCTION KILL`. */
  kill({ name }: CommandSpec): Reply {
    const slow = this.#slow();
    if (slow[0] === undefined) return NOT_BUSY;
    const own = slow.filter(({ killer }) => killer === name);
    if (own.length === 0) return busy(slow[0]);
    for (const tried of own) {
      this.#tried.delete(tried);
      // Defer the reply. The killed script's client would resume immediately, before the replies of
      // the current run have been written.
      this.#loop.soon(() => tried.done(KILLED));
    }
    return 'OK';
  }

  /** Runs a script with trials. `asked.request` must be an unencoded `Command`. */
  execute({ name }: CommandSpec, asked: StoreRequest): DeferredReply {
    return new DeferredReply((done) => {
      const killer = name.startsWith('fcall') ? 'function' : 'script';
      const { argv } = asked.request as Command;
      const beganMs = this.#loop.elapsedMs();
      const tried: ScriptTrial = { killer, argv, beganMs, isRepeated: false, done };
      this.#tried.add(tried);
      this.#try(tried, asked, STEPS_FIRST);
    });
  }

  #slow(): readonly ScriptTrial[] {
    const nowMs = this.#loop.elapsedMs();
    return [...this.#tried].filter(({ isRepeated, beganMs }) => {
      return nowMs - beganMs >= Math.max(this.#settings.busyThresholdMs, isRepeated ? 0 : WAY_MS);
    });
  }

  #try(tried: ScriptTrial, asked: StoreRequest, steps: number): void {
    const request = encodeTrial(asked.request as Command, steps);
    sendSingle(this.#store, asked, 'read', request, (outcome = CROSS_SLOT) => {
      if (!this.#tried.has(tried)) return;
      const reply = Array.isArray(outcome) ? (outcome[0] as Reply) : outcome;
      if (isError(reply) && reply.error.includes(TOO_MANY_STEPS) && steps < STEPS_LAST) {
        tried.isRepeated = true;
        this.#try(tried, asked, 2 * steps);
        return;
      }
      this.#tried.delete(tried);
      if (outcome === null) this.#log(asked, tried.done);
      else tried.done(reply);
    });
  }

  #log(asked: StoreRequest, done: (reply: Reply) => void): void {
    const { request, finish } = asked;
    sendSingle(this.#store, asked, 'once', request, (reply = CROSS_SLOT) => {
      done(finish === undefined ? reply : finish(reply));
    });
  }
}
