/** The call of a stub for one invoke. The seeds and the exhaustive search both use it. */
import type { AnyActorLogic } from 'xstate';
import { copyData } from '../../../actors/copy-data.js';
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Address } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import { usage } from '../../runtime/support/errors.js';
import { kindOf } from '../../runtime/xstate/internals.js';
import type { CallbackTools, SystemDefinition, SystemStub } from '../../services/system/define.js';
import { logicsOf } from '../../services/system/logics.js';
import type { Invoke, Outcome } from '../../services/system/storage/records.js';
import { isPromise } from '../../services/system/supported.js';
import { specsOf } from './families.js';

/** The parts of a run that a stub can use. `memory` is read only if the stub reads it. */
export interface StubWorld {
  readonly memory: unknown;
  readonly random: Pick<Prng, 'uint32'>;
  /** Returns the position of the option that `choose` takes. By default, `random` selects it. */
  pick?(count: number, options: readonly unknown[]): number | undefined;
  onKeyRead?(): void;
  /** The caller waits for a promise that the stub returns. */
  readonly awaitsPromise?: boolean;
}

/** `isStub` marks a child machine. */
type Stubbed = Pick<Invoke, 'id' | 'src' | 'isStub'>;

const jobNames = new WeakMap<SystemDefinition, ReadonlySet<string>>();

/** The names and the ids of all promises, callbacks and observables, at any depth. */
function jobNamesOf(system: SystemDefinition): ReadonlySet<string> {
  return getOrAdd(jobNames, system, () => {
    const logics = [...specsOf(system).values()].flatMap(({ machine }) => logicsOf(machine));
    const jobs = logics.filter(({ logic }) => kindOf(logic) === 'job');
    return new Set(jobs.flatMap(({ src, ids }) => [src, ...ids]));
  });
}

/** The stub of a job never replaces a machine of the same name, whose code would go untested. */
function stubNameOf(system: SystemDefinition, { id, src, isStub }: Stubbed): string | undefined {
  const { stubs = {} } = system;
  return [id, src].find((name) => {
    return Object.hasOwn(stubs, name) && !(isStub && jobNamesOf(system).has(name));
  });
}

export function hasStub(system: SystemDefinition, invoke: Stubbed): boolean {
  return stubNameOf(system, invoke) !== undefined;
}

/** Whether a stub replaces this child machine. */
export function hasMachineStub(system: SystemDefinition, { id, src }: Stubbed): boolean {
  return hasStub(system, { id, src, isStub: true });
}

/** The name that errors suggest for a stub. Inline logic has only a generated name. */
export function suggestedName({ id, src }: Pick<Invoke, 'id' | 'src'>): string {
  return src.startsWith('xstate.') ? id : src;
}

export function missingStub(invoke: Pick<Invoke, 'id' | 'src'>, logic: AnyActorLogic): string {
  const example = isPromise(logic) ? '({ input }) => result' : '({ sendBack, after }) => {}';
  const name = suggestedName(invoke);
  const remedy = `add stubs: { '${name}': ${example} } to defineSystem`;
  return `the invoke '${name}' has no stub, and a simulation does no real I/O; ${remedy}`;
}

export class StubCall {
  /** The stub's key in `stubs`. */
  readonly name: string;
  /** Set if the stub has broken the rules for stubs. An exception would pass for a rejection. */
  misuse: string | undefined;
  /** The options that `choose` has returned, for the story. Its reader empties the list. */
  chosen: unknown[] = [];
  /** The tools that `runPromise` gives to the stub of a machine. */
  machineTools: CallbackTools | undefined;
  readonly #stub: SystemStub;
  readonly #actor: Address;
  readonly #invoke: Invoke;

  /** Call this when the invoke starts. Real I/O reads its input at once, but a stub runs later. */
  constructor(system: SystemDefinition, actor: Address, invoke: Invoke) {
    this.name = stubNameOf(system, invoke) as string;
    this.#stub = system.stubs?.[this.name] as SystemStub;
    this.#actor = actor;
    this.#invoke = { ...invoke, input: copyData(invoke.input) };
  }

  /** Runs the stub of a promise, and returns a copy of its result. */
  runPromise(world: StubWorld): unknown {
    const refuse = (): void => {
      const rule = 'so its stub can only return a result, or throw';
      this.misuse ??= this.#invoke.isStub
        ? `the stub '${this.name}' runs like a callback`
        : `'${this.#invoke.src}' is a promise, ${rule}`;
    };
    const tools = { sendBack: refuse, receive: refuse, after: refuse, next: refuse };
    return copyData(this.run(world, this.machineTools ?? { ...tools, complete: refuse }));
  }

  /** The exhaustive search runs one call many times, so each run gets its own input. */
  run(world: StubWorld, tools: CallbackTools): unknown {
    this.chosen = [];
    const { key = '' } = this.#invoke;
    const output = this.#stub.call(undefined, {
      actor: this.#actor,
      get memory(): unknown {
        return world.memory;
      },
      random: () => world.random.uint32() / 2 ** 32,
      choose: (options) => this.#choose(world, options),
      input: copyData(this.#invoke.input),
      get idempotencyKey(): string {
        world.onKeyRead?.();
        return key;
      },
      ...tools,
    });
    if (output instanceof Promise && !world.awaitsPromise) {
      output.catch(() => {});
      this.misuse ??= `the stub of '${this.#invoke.src}' is async; return its result directly`;
    }
    return output;
  }

  #choose<Option>(world: StubWorld, options: readonly Option[]): Option {
    if (!Array.isArray(options) || options.length === 0) {
      const remedy = "pass a list of options, as in choose(['ok', 'declined'])";
      this.misuse ??= `the stub '${this.name}' calls choose() without options; ${remedy}`;
      throw usage(this.misuse);
    }
    const { length } = options;
    const picked = world.pick?.(length, options);
    const position = picked ?? Math.floor((world.random.uint32() / 2 ** 32) * length);
    this.chosen.push(options[position]);
    return options[position];
  }
}

/** Runs a part of a stub. An exception becomes the error of the invoke. */
export function outcomeOf(work: () => unknown): Outcome {
  try {
    return { output: work() };
  } catch (error) {
    return { error: withCopiedFields(error) };
  }
}

/** An error keeps its identity, so its own fields are replaced by copies. */
function withCopiedFields(error: unknown): unknown {
  if (!(error instanceof Error)) return copyData(error);
  for (const key of [...Object.keys(error), 'cause']) {
    const { value } = Object.getOwnPropertyDescriptor(error, key) ?? {};
    if (typeof value === 'object') Reflect.set(error, key, copyData(value));
  }
  return error;
}
