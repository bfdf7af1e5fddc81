/** The definition of a system: its actors, and what the simulator needs to test them. */
import type { AnyStateMachine, InputFrom, SnapshotFrom } from 'xstate';
import { usage } from '../../runtime/support/errors.js';
import { isNear, type NamesOf } from '../../runtime/support/misspelt.js';
import { isMachine } from '../durable/xstate/internals.js';
import { APPLICATION } from './peers.js';
import { assertRunnable } from './supported.js';

type Machines = Readonly<Record<string, AnyStateMachine>>;
// biome-ignore lint/suspicious/noExplicitAny: a host runs systems of every type.
type Any = any;

/**
 * One actor of a system.
 *
 * @example
 * const actor: SystemActor = { machine: createMachine({}), persist: true };
 */
export interface SystemActor<M extends AnyStateMachine = AnyStateMachine> {
  readonly machine: M;
  /** The machine's input, as for `createActor`. */
  readonly input?: InputFrom<M>;
  /** Stores each step before its effects leave the actor. By default, a restart starts afresh. */
  readonly persist?: boolean;
}

/**
 * The faults that the search injects. A list of names limits a fault to those actors and their
 * links. The default of each field is true, except for `permanentCrash`.
 *
 * @example
 * const faults: SystemFaults = { duplicate: false, crash: ['a', 'b'] };
 */
export interface SystemFaults {
  /** Single messages are lost, and partitions separate the actors for a while. */
  readonly loss?: boolean | readonly string[];
  /** A message arrives twice. With `reorder`, the copy may arrive much later. */
  readonly duplicate?: boolean | readonly string[];
  /** A message is delayed, even beyond timeouts, and later messages overtake it. */
  readonly reorder?: boolean | readonly string[];
  /** A link, an invoke or a whole actor stalls, even beyond timeouts. Messages stay in order. */
  readonly delay?: boolean | readonly string[];
  /** An actor crashes during or after a step, and restarts. Messages to it are lost meanwhile. */
  readonly crash?: boolean | readonly string[];
  /** One actor crashes, and never restarts. */
  readonly permanentCrash?: boolean | readonly string[];
}

export const DEFAULT_FAULTS: Required<SystemFaults> = {
  loss: true,
  duplicate: true,
  reorder: true,
  delay: true,
  crash: true,
  permanentCrash: false,
};

/**
 * The second argument of a check.
 *
 * @example
 * const isAnyDown = ({ isDown }: CheckTools) => isDown('a') || isDown('b');
 */
export interface CheckTools<Memory = Any> {
  /** The result of the system's `memory`. The checks and stubs of one run share it. */
  readonly memory: Memory;
  /** Whether the actor has crashed, and has not restarted yet. */
  isDown(actor: string): boolean;
}

/**
 * A check of the actors' snapshots. It fails if it throws, or returns false, an Error or a
 * description of the problem.
 *
 * @example
 * const allDone: SystemCheck = (actors) => Object.values(actors).every((it) => it.matches('done'));
 */
export type SystemCheck<M extends Machines = Machines, Memory = Any> = (
  actors: { readonly [Name in keyof M]: SnapshotFrom<M[Name]> },
  tools: CheckTools<Memory>,
) => unknown;

/**
 * A synchronous replacement for an invoked promise in the simulator. The promise settles after a
 * random delay, with the stub's result or error.
 *
 * @example
 * const fetchPage: SystemStub = ({ input, random }) => {
 *   if (random() < 0.1) throw new Error('connection reset');
 *   return `the text of ${input.url}`;
 * };
 */
export type SystemStub<Memory = Any> = (tools: {
  readonly input: Any;
  /** The name of the invoking actor. */
  readonly actor: string;
  readonly memory: Memory;
  /** A number from 0 up to 1, which the seed determines. */
  random(): number;
}) => unknown;

/**
 * The argument of `defineSystem`. Only the simulator reads the fields other than `actors`.
 *
 * @example
 * const config: SystemConfig = { actors: { a: { machine: createMachine({}) } } };
 */
export interface SystemConfig<M extends Machines = Machines, Memory = Any> {
  readonly actors: { readonly [Name in keyof M]: SystemActor<M[Name]> };
  /** Must hold after every step. */
  readonly invariant?: SystemCheck<M, Memory>;
  /** Must become true after the faults stop. */
  readonly eventually?: SystemCheck<M, Memory>;
  /** Creates the object in which the checks and stubs of a run remember things; default `{}`. */
  readonly memory?: () => Memory;
  /** Replaces each invoked promise, by the name of its logic or by its id. */
  readonly stubs?: Readonly<Record<string, SystemStub<Memory>>>;
  readonly faults?: SystemFaults;
}

/**
 * The result of `defineSystem`.
 *
 * @example
 * const namesOf = (system: SystemDefinition) => Object.keys(system.actors);
 */
export interface SystemDefinition<M extends Machines = Machines>
  extends Omit<SystemConfig<M>, 'invariant' | 'eventually'> {
  readonly invariant?: SystemCheck;
  readonly eventually?: SystemCheck;
}

/** Marks a definition. The command line may run from another copy of this package. */
const SYSTEM = Symbol.for('conclave.system');
/** `@` and `#` have a meaning in addresses. The router limits a name's length too. */
const ACTOR_NAME = /^[^\s@#\p{Cc}]+$/u;

/** The `typeof` of each field. Undefined accepts any value. */
const SYSTEM_FIELDS: NamesOf<SystemConfig> = {
  actors: 'object',
  invariant: 'function',
  eventually: 'function',
  memory: 'function',
  stubs: 'object',
  faults: 'object',
};
const ACTOR_FIELDS: NamesOf<SystemActor> = {
  machine: undefined,
  input: undefined,
  persist: 'boolean',
};

/**
 * Defines a system of actors. Make it a module's default export, for `conclave run`, `sim`,
 * `playground` and `startSystem`. Throws `USAGE` for an unknown field or an unsupported feature.
 *
 * @example
 * const light = createMachine({ initial: 'off', states: { off: { after: { 9: 'on' } }, on: {} } });
 * export default defineSystem({
 *   actors: { light: { machine: light } },
 *   eventually: ({ light }) => light.matches('on'),
 * });
 */
export function defineSystem<M extends Machines, Memory = Record<string, Any>>(
  config: SystemConfig<M, Memory>,
): SystemDefinition<M> {
  checkFields('defineSystem', config, SYSTEM_FIELDS);
  const actors = Object.entries<SystemActor>(config.actors ?? {});
  if (actors.length === 0) throw usage('defineSystem needs actors, as in { a: { machine } }');
  for (const [name, actor] of actors) checkActor(name, actor);
  for (const [name, stub] of Object.entries(config.stubs ?? {})) {
    if (typeof stub !== 'function') throw usage(`the stub '${name}' must be a plain function`);
  }
  checkFaults(config.faults ?? {}, Object.keys(config.actors));
  return { ...config, [SYSTEM]: true } as SystemDefinition<M>;
}

export function isSystem(value: unknown): value is SystemDefinition {
  return Object(value)[SYSTEM] === true;
}

function checkActor(name: string, actor: SystemActor): void {
  if (name === APPLICATION || !ACTOR_NAME.test(name)) {
    const rule = `a name has no spaces, '@' or '#', and '${APPLICATION}' is reserved`;
    throw usage(`an actor cannot be named '${name}': ${rule}`);
  }
  if (!isMachine(actor)) checkFields(`the actor '${name}'`, actor, ACTOR_FIELDS);
  if (!isMachine(actor.machine)) {
    throw usage(`the actor '${name}' needs an XState 5 machine, as in ${name}: { machine }`);
  }
  assertRunnable(name, actor);
}

function checkFaults(faults: SystemFaults, actors: readonly string[]): void {
  checkFields("'faults'", faults, DEFAULT_FAULTS);
  for (const [kind, value = true] of Object.entries(faults)) {
    if (typeof value === 'boolean') continue;
    if (Array.isArray(value) && value.every((name) => actors.includes(name))) continue;
    const wanted = `true, false or a list of actors (${actors.join(', ')})`;
    throw usage(`faults.${kind} must be ${wanted}, not ${JSON.stringify(value)}`);
  }
}

/** Any unknown field is refused, because a check that never runs would let every seed pass. */
function checkFields(where: string, given: object, fields: Record<string, unknown>): void {
  const names = Object.keys(fields);
  if (typeOf(given) !== 'object') {
    throw usage(`${where} needs an object with the fields ${names.join(', ')}`);
  }
  for (const [name, value] of Object.entries(given)) {
    if (!names.includes(name)) {
      const meant = names.find((it) => isNear(name, it) || name.startsWith(it));
      const advice = meant ? `did you mean '${meant}'?` : `its fields are ${names.join(', ')}`;
      throw usage(`${where} has no field '${name}'; ${advice}`);
    }
    const wanted = fields[name];
    if (typeof wanted === 'string' && value !== undefined && typeOf(value) !== wanted) {
      throw usage(`'${name}' of ${where} must be of type ${wanted}, not ${typeOf(value)}`);
    }
  }
}

function typeOf(value: unknown): string {
  if (value === null) return 'null';
  return Array.isArray(value) ? 'array' : typeof value;
}
