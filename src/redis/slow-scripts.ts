/**
 * Scripts that can be killed. An entry of the log cannot: all replicas execute it to its end. So
 * where `busy-reply-threshold` is short, the leader first tries a script as a query. One that ends
 * without a write is answered from there, one that comes to a write goes into the log, and one that
 * runs out of steps is tried again with twice as many. Until then it has had no effect.
 */
import { TOO_MANY_STEPS } from '../../actors/lua/lua.js';
import type { CommandSpec } from '../../actors/redis/commands.js';
import { NOT_BUSY } from '../../actors/redis/errors.js';
import { type ErrorReply, isError, type Reply } from '../../actors/redis/reply.js';
import { type Argv, type Command, encodeTrial } from '../../actors/redis/request.js';
import type { EventLoop } from '../event-loop.js';
import { askAlone } from './ask-alone.js';
import { Later } from './later.js';
import { bulk, refusal, wordAt } from './local-command.js';
import { CROSS_SLOT } from './placement.js';
import type { Settings } from './settings.js';
import type { StoreLink } from './store-link.js';
import { type Step, StoreRequest } from './store-request.js';

/** The bound on steps ends a script before a longer threshold has passed. */
const THRESHOLD_MS_MAX = 1000;
/** What a first try may spend on its way and on making the interpreter, before it counts. */
const WAY_MS = 100;
/** Some milliseconds, and some seconds. */
const STEPS_FIRST = 2 ** 20;
const STEPS_LAST = 2 ** 29;

/** The command whose `KILL` ends it. */
type Killer = 'script' | 'function';

interface Tried {
  readonly killer: Killer;
  readonly argv: Argv;
  readonly beganMs: number;
  /** It has run out of steps: the time was its own. */
  isRepeated: boolean;
  readonly done: (reply: Reply) => void;
}

function busy({ killer }: Tried): ErrorReply {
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
  readonly #store: Pick<StoreLink, 'ask'>;
  readonly #settings: Pick<Settings, 'busyThresholdMs'>;
  readonly #loop: EventLoop;
  readonly #tried = new Set<Tried>();

  constructor(
    services: {
      readonly store: Pick<StoreLink, 'ask'>;
      readonly settings: Pick<Settings, 'busyThresholdMs'>;
    },
    loop: EventLoop,
  ) {
    this.#store = services.store;
    this.#settings = services.settings;
    this.#loop = loop;
  }

  /** Whether the command is tried first; it is executed alone then. */
  tries({ group, kind }: CommandSpec): boolean {
    if (group !== 'scripting' || kind === 'connection') return false;
    return this.#settings.busyThresholdMs < THRESHOLD_MS_MAX;
  }

  /** What a command is told while a script has lasted longer than the threshold. */
  refusalOf(spec: CommandSpec, argv: Argv): ErrorReply | undefined {
    if (this.#tried.size === 0) return undefined;
    if (spec.flags.includes('allow_busy') || isKill(spec, argv)) return undefined;
    const [slow] = this.#slow();
    if (slow?.killer === 'function' && isStatistics(spec, argv)) return undefined;
    return slow && busy(slow);
  }

  /** The step for `FUNCTION …`; its `STATS` names the function that is slow. */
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
      // Its client goes on with what it sent next, and the killer's run is not written yet.
      this.#loop.soon(() => tried.done(KILLED));
    }
    return 'OK';
  }

  /** `asked` has the script as a command. */
  execute({ name }: CommandSpec, asked: StoreRequest): Later {
    return new Later((done) => {
      const killer = name.startsWith('fcall') ? 'function' : 'script';
      const { argv } = asked.request as Command;
      const beganMs = this.#loop.elapsedMs();
      const tried: Tried = { killer, argv, beganMs, isRepeated: false, done };
      this.#tried.add(tried);
      this.#try(tried, asked, STEPS_FIRST);
    });
  }

  #slow(): readonly Tried[] {
    const nowMs = this.#loop.elapsedMs();
    return [...this.#tried].filter(({ isRepeated, beganMs }) => {
      return nowMs - beganMs >= Math.max(this.#settings.busyThresholdMs, isRepeated ? 0 : WAY_MS);
    });
  }

  #try(tried: Tried, asked: StoreRequest, steps: number): void {
    const request = encodeTrial(asked.request as Command, steps);
    askAlone(this.#store, { asked, kind: 'read', request }, (outcome = CROSS_SLOT) => {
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
    askAlone(this.#store, { asked, kind: 'write', request }, (reply = CROSS_SLOT) => {
      done(finish === undefined ? reply : finish(reply));
    });
  }
}
