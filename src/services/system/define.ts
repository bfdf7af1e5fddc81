/** The definition of a system: its actors, and what the simulator needs to test them. */
import type { AnyEventObject, AnyStateMachine, InputFrom, SnapshotFrom } from 'xstate';
import { unsupportedVersionOf } from '../../runtime/chart-model/xstate-version.js';
import { type HistoryOptions, historyOptionsOf } from '../../runtime/history/history-step.js';
import { usage } from '../../runtime/support/errors.js';
import type { Model } from '../../runtime/support/history-types.js';
import {
  BOOLEAN,
  checkOptions,
  FUNCTION,
  type NamesOf,
  NUMBER,
  OBJECT,
} from '../../runtime/support/misspelt.js';
import type { RetryOptions } from '../../runtime/support/retry-policy.js';
import { isMachine } from '../../runtime/xstate/internals.js';
import type { SystemMigrate } from './deploys/migration.js';
import { APPLICATION } from './messaging/addresses.js';
import { checkConcurrency, checkRetries } from './promise-options.js';
import { type RequestsFor, requestsOf, type SystemRequests } from './requests.js';
import type { IfStubName, StubInput } from './stub-types.js';
import { assertRunnable } from './supported.js';

type Machines = Readonly<Record<string, AnyStateMachine>>;
type NoMachines = Record<never, never>;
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
  /** The machine's input, as for `createActor`. In a family, `create` may give a member another. */
  readonly input?: InputFrom<M>;
  /**
   * Stores each step before its effects leave the actor. Otherwise a restart starts afresh. With a
   * `dataDir`, it must be `true` or `false`.
   */
  readonly persist?: boolean;
  /**
   * With `persist`, a timer keeps its due time across restarts. False starts it again from its
   * beginning, as the timeouts of a protocol need.
   */
  readonly keepDeadlines?: boolean;
  /** How invoked promises run again after a rejection, by the name of their logic or their id. */
  readonly retries?: Readonly<Record<string, RetryOptions>>;
  /** With `persist`, keeps the recent steps, for `ref.history()`; default false. */
  readonly history?: boolean | HistoryOptions;
  /** How long the `idempotencyKey` of a call is remembered. Default: one hour. */
  readonly idempotencyKeyTtlMs?: number;
  /** `startSystem` calls it for each stored state that does not fit, or has another `version`. */
  readonly migrate?: SystemMigrate<NoInfer<M>>;
}

/**
 * Any number of actors with one machine. A call, or a message to `member(family, key)`, creates the
 * member of its key.
 *
 * @example
 * const orders: SystemFamily = { machine: createMachine({}), persist: true };
 */
export interface SystemFamily<M extends AnyStateMachine = AnyStateMachine> extends SystemActor<M> {
  /**
   * With this many members, the family creates no more. Default: 10,000,000 with `persist`, and
   * otherwise 250,000.
   */
  readonly membersMax?: number;
  /**
   * Removes a member this long after it has reached a final state. A later call, or a message to
   * `member(family, key)`, creates the member afresh. A failed member is never removed. By default,
   * finished members stay.
   */
  readonly expireAfterMs?: number;
}

/**
 * The faults that the search injects. A list of names limits a fault to those actors or families
 * and their links. The default of each field is true, except for `permanentCrash`.
 *
 * @example
 * const faults: SystemFaults = { duplicate: false, crash: ['a', 'b'] };
 */
export interface SystemFaults {
  /** Single messages are lost, and network partitions separate the actors for a while. */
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
 * The additional tools of a check in a system with families.
 *
 * @example
 * const countOrders = ({ families }: FamilyTools) => families['order']?.size;
 */
export interface FamilyTools<F extends Machines = Machines> {
  /** The snapshots of each family's members, by key. */
  readonly families: { readonly [Name in keyof F]: ReadonlyMap<string, SnapshotFrom<F[Name]>> };
}

/**
 * A check of the actors' snapshots. It fails if it throws, or returns false, an Error or a
 * description of the problem.
 *
 * @example
 * const allDone: SystemCheck = (actors) => Object.values(actors).every((it) => it.matches('done'));
 */
export type SystemCheck<M extends Machines = Machines, Memory = Any, Tools = unknown> = (
  actors: { readonly [Name in keyof M]: SnapshotFrom<M[Name]> },
  tools: CheckTools<Memory> & Tools,
) => unknown;

/**
 * A synchronous replacement for an invoked promise in the simulator. The promise settles after a
 * random delay, with the stub's result or error.
 *
 * @example
 * const fetchPage: SystemStub = ({ input, choose }) => {
 *   if (choose(['ok', 'reset']) === 'reset') throw new Error('connection reset');
 *   return `the text of ${input.url}`;
 * };
 */
export type SystemStub<Memory = Any, Tools = unknown, Input = Any> = (
  tools: {
    readonly input: Input;
    /** The name of the invoking actor, or the address of the member. */
    readonly actor: string;
    readonly memory: Memory;
    /** See `idempotencyKeyOf`. */
    readonly idempotencyKey: string;
    /** A number from 0 up to 1, which the seed determines. */
    random(): number;
    /** Returns one of the options. A seed picks one, and the exhaustive search tries each. */
    choose<const Option>(options: readonly Option[]): Option;
  } & Tools,
) => unknown;

/**
 * The additional tools of a stub that stands for a callback or an observable. The stub runs until
 * the machine leaves the state, or until the stub throws or calls `complete`. It may return a
 * cleanup function. The stub of a child machine runs in that way if it calls one of these tools.
 *
 * @example
 * const echo: SystemStub<unknown, CallbackTools> = ({ receive, sendBack, after }) => {
 *   receive(({ text }) => after(20, () => sendBack({ type: 'line', text })));
 * };
 */
export interface CallbackTools {
  /** Sends an event to the machine. */
  sendBack(event: AnyEventObject): void;
  /** Calls the listener with each event that the machine sends to the invoke. */
  receive(listener: (event: AnyEventObject) => void): void;
  /** Calls `run` after this much simulated time, unless the invoke has ended. */
  after(ms: number, run: () => void): void;
  /** Passes the next value of an observable to `onSnapshot`. */
  next(value: unknown): void;
  /** Ends an observable or a child machine, which takes `onDone`. Only a machine has an output. */
  complete(output?: unknown): void;
}

/** The stubs with these names, for a union of machines. The compiler infers `Names`. */
export type StubsFor<Machine, Memory, Names extends string> = {
  readonly [Name in Names]: NoInfer<
    IfStubName<Machine, Name, SystemStub<Memory, CallbackTools, StubInput<Machine, Name>>>
  >;
};

/** As for `createActor`, the input is required unless its type allows `undefined`. */
type ActorOf<M extends AnyStateMachine> =
  undefined extends InputFrom<M> ? SystemActor<M> : ActorWithInput<M>;

// With an interface, unlike an intersection, the compiler's message starts with the missing field.
interface ActorWithInput<M extends AnyStateMachine> extends SystemActor<M> {
  readonly input: InputFrom<M>;
}

/**
 * A system of named actors. Production reads only `actors`, `lossy` and `concurrency`.
 *
 * @example
 * const config: SystemConfig = { actors: { a: { machine: createMachine({}) } } };
 */
export interface SystemConfig<M extends Machines = Machines, Memory = Any> {
  readonly actors: { readonly [Name in keyof M]: SystemActor<M[Name]> };
  /**
   * A message between two persistent actors arrives exactly once and in order. Messages from and to
   * the listed actors and families may be lost instead, as a protocol expects. True lists all.
   */
  readonly lossy?: boolean | readonly string[];
  /** The most promises of one name that run at once in the system. Others wait, oldest first. */
  readonly concurrency?: Readonly<Record<string, number>>;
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
 * The argument of `defineSystem`: a `SystemConfig` that may have families, and may lack actors.
 *
 * @example
 * const source: SystemSource = { families: { order: { machine: createMachine({}) } } };
 */
export interface SystemSource<
  M extends Machines = Machines,
  Memory = Any,
  F extends Machines = Machines,
  StubNames extends string = string,
> extends Omit<SystemConfig<M, Memory>, 'actors' | 'invariant' | 'eventually' | 'stubs'> {
  readonly actors?: { readonly [Name in keyof M]: ActorOf<M[Name]> };
  readonly families?: { readonly [Name in keyof F]: SystemFamily<F[Name]> };
  /** The events that the application may send. The search sends them at any time, in any order. */
  readonly requests?: NoInfer<RequestsFor<M, F>>;
  /** Must hold after every step. */
  readonly invariant?: SystemCheck<M, Memory, FamilyTools<F>>;
  /** Must become true after the faults stop. */
  readonly eventually?: SystemCheck<M, Memory, FamilyTools<F>>;
  /** Named conditions, each of which must return true in at least one run of the search. */
  readonly sometimes?: Readonly<Record<string, SystemCheck<M, Memory, FamilyTools<F>>>>;
  /** Limits the exhaustive search, which makes no move from a state that fails this check. */
  readonly within?: SystemCheck<M, Memory, FamilyTools<F>>;
  /** The model that the `call` and `return` events of the actors must fit, such as `models.kv`. */
  readonly linearizable?: Model<Any>;
  /** Replaces an invoke or a child at any depth, by the name of its logic or by its id. */
  readonly stubs?: StubsFor<M[keyof M] | F[keyof F], Memory, StubNames>;
}

/**
 * The result of `defineSystem`.
 *
 * @example
 * const namesOf = (system: SystemDefinition) => Object.keys(system.actors);
 */
export interface SystemDefinition<M extends Machines = Machines, F extends Machines = Machines>
  extends Omit<SystemConfig<M>, 'invariant' | 'eventually'> {
  readonly families?: { readonly [Name in keyof F]: SystemFamily<F[Name]> };
  readonly requests?: SystemRequests;
  readonly invariant?: SystemCheck;
  readonly eventually?: SystemCheck;
  readonly sometimes?: Readonly<Record<string, SystemCheck>>;
  readonly within?: SystemCheck;
  readonly linearizable?: Model<Any>;
}

/** Marks a definition. The command line may run from another copy of this package. */
const SYSTEM = Symbol.for('conclave.system');
/** `@` and `#` have a meaning in addresses. The router limits a name's length too. */
const ACTOR_NAME = /^[^\s@#\p{Cc}]+$/u;

/** A field without a rule is validated separately, or accepts any value. */
const SYSTEM_FIELDS: NamesOf<SystemSource> = {
  actors: OBJECT,
  families: OBJECT,
  lossy: undefined,
  concurrency: OBJECT,
  requests: OBJECT,
  invariant: FUNCTION,
  eventually: FUNCTION,
  sometimes: OBJECT,
  within: FUNCTION,
  linearizable: OBJECT,
  memory: FUNCTION,
  stubs: OBJECT,
  faults: OBJECT,
};
const ACTOR_FIELDS: NamesOf<SystemActor> = {
  machine: undefined,
  input: undefined,
  persist: BOOLEAN,
  keepDeadlines: BOOLEAN,
  retries: OBJECT,
  history: undefined,
  idempotencyKeyTtlMs: NUMBER,
  migrate: FUNCTION,
};
const FAMILY_FIELDS: NamesOf<SystemFamily> = {
  ...ACTOR_FIELDS,
  membersMax: NUMBER,
  expireAfterMs: NUMBER,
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
export function defineSystem<
  M extends Machines = NoMachines,
  Memory = Record<string, Any>,
  F extends Machines = NoMachines,
  StubNames extends string = string,
>(config: SystemSource<M, Memory, F, StubNames>): SystemDefinition<M, F>;
export function defineSystem(config: SystemSource): SystemDefinition {
  checkOptions('defineSystem', config, SYSTEM_FIELDS);
  const { actors = {}, families = {} } = config ?? {};
  const names = [...Object.keys(actors), ...Object.keys(families)];
  if (names.length === 0) {
    throw usage('defineSystem needs actors or families, as in actors: { a: { machine } }');
  }
  for (const [name, actor] of Object.entries<SystemActor>(actors)) checkActor('actor', name, actor);
  for (const [name, family] of Object.entries<SystemFamily>(families)) {
    if (Object.hasOwn(actors, name)) throw usage(`'${name}' is an actor and a family; rename one`);
    checkActor('family', name, family);
    if (!((family.membersMax ?? 1) >= 1)) throw usage(`membersMax of '${name}' must be 1 or more`);
    if (!((family.expireAfterMs ?? 0) >= 0))
      throw usage(`expireAfterMs of '${name}' must be 0 or more`);
  }
  for (const [name, stub] of Object.entries(config.stubs ?? {})) {
    if (typeof stub !== 'function') throw usage(`the stub '${name}' must be a plain function`);
  }
  for (const [name, condition] of Object.entries(config.sometimes ?? {})) {
    if (typeof condition !== 'function') throw usage(`sometimes '${name}' must be a function`);
  }
  if ('linearizable' in config) checkModel(config.linearizable);
  checkSelection('lossy', config.lossy ?? false, names);
  const machines = Object.values<SystemActor>({ ...actors, ...families }).map((it) => it.machine);
  checkConcurrency(machines, config.concurrency ?? {});
  checkFaults(config.faults ?? {}, names);
  requestsOf(config);
  return { ...config, actors, [SYSTEM]: true } as unknown as SystemDefinition;
}

export function isSystem(value: unknown): value is SystemDefinition {
  return Object(value)[SYSTEM] === true;
}

function checkActor(kind: 'actor' | 'family', name: string, actor: SystemActor): void {
  const where = `the ${kind} '${name}'`;
  if (name === APPLICATION || !ACTOR_NAME.test(name)) {
    const rule = `a name has no spaces, '@' or '#', and '${APPLICATION}' is reserved`;
    throw usage(`${kind === 'actor' ? 'an actor' : 'a family'} cannot be named '${name}': ${rule}`);
  }
  const otherVersion = unsupportedVersionOf(actor) ?? unsupportedVersionOf(actor?.machine);
  if (otherVersion !== undefined) throw usage(`${where} has ${otherVersion}`);
  const fields = kind === 'actor' ? ACTOR_FIELDS : FAMILY_FIELDS;
  if (!isMachine(actor)) checkOptions(where, actor, fields);
  if (!isMachine(actor?.machine)) {
    throw usage(`${where} needs an XState 5 machine, as in ${name}: { machine }`);
  }
  if (actor.keepDeadlines && !actor.persist) {
    throw usage(`${where} has 'keepDeadlines', but stores no timers; add 'persist: true'`);
  }
  if (historyOptionsOf(actor.history ?? false) && !actor.persist) {
    throw usage(`${where} has 'history', but stores no steps; add 'persist: true'`);
  }
  if (actor.migrate && !actor.persist) {
    throw usage(`${where} has 'migrate', but stores no state; add 'persist: true'`);
  }
  if (
    actor.idempotencyKeyTtlMs !== undefined &&
    !(actor.persist && actor.idempotencyKeyTtlMs > 0)
  ) {
    throw usage(`idempotencyKeyTtlMs of ${where} must be above 0, and needs 'persist: true'`);
  }
  assertRunnable(where, actor);
  checkRetries(where, actor.machine, actor.retries ?? {});
}

/** Undefined is refused too, because a misspelled `models.vk` would turn the check off. */
function checkModel(model: Model | undefined): void {
  if (typeof model?.init === 'function' && typeof model.step === 'function') return;
  const remedy = "use one of the models of 'conclave/checker', or your own { name, init, step }";
  throw usage(`'linearizable' is not a model; ${remedy}`);
}

function checkFaults(faults: SystemFaults, actors: readonly string[]): void {
  checkOptions("'faults'", faults, DEFAULT_FAULTS);
  for (const [kind, value = true] of Object.entries(faults)) {
    checkSelection(`faults.${kind}`, value, actors);
  }
}

function checkSelection(field: string, value: unknown, actors: readonly string[]): void {
  if (typeof value === 'boolean') return;
  if (Array.isArray(value) && value.every((name) => actors.includes(name))) return;
  const wanted = `true, false or a list of actors and families (${actors.join(', ')})`;
  throw usage(`${field} must be ${wanted}, not ${JSON.stringify(value)}`);
}
