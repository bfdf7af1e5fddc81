/** The options of durable statecharts, and the validation of options and arguments. */
import type { AnyActorLogic, AnyEventObject, AnyStateMachine } from 'xstate';
import { keyOf } from '../../../actors/durable/protocol.js';
import { unsupportedVersionOf } from '../../runtime/chart-model/xstate-version.js';
import { type HistoryOptions, historyOptionsOf } from '../../runtime/history/history-step.js';
import { type ConclaveError, usage } from '../../runtime/support/errors.js';
import type { NamesOf } from '../../runtime/support/misspelt.js';
import {
  checkObject,
  integer,
  type RetryOptions,
  retryPolicyOf,
} from '../../runtime/support/retry-policy.js';
import { catalogOf, isMachine, machinesIn } from '../../runtime/xstate/internals.js';
import type { Definition, Migrate } from './definition.js';
import type { HostSettings } from './ports.js';
import type { Creation } from './record/address.js';
import type { CommittedStep } from './record/history.js';
import { copyOf, warnOnce } from './record/values.js';
import { constantsOf } from './xstate/adapter.js';
import { hasPlainActions } from './xstate/declared-actions.js';
import { checkUnnamedInvokes } from './xstate/invoke-usage.js';
import { isPromiseLogic } from './xstate/jobs.js';
import type { StepRequest } from './xstate/pending-calls.js';
import { checkXState } from './xstate/probe.js';

/**
 * XState machines by name.
 *
 * @example
 * const machines = { order, account } satisfies Machines;
 */
export type Machines = Readonly<Record<string, AnyStateMachine>>;

/** The options of `startDurable` that concern the machines. */
export interface MachineOptions<M extends Machines = Machines> {
  /** The machines that this process runs, by name. The name is stored with each instance. */
  readonly machines: M;
  /** Names for spawned actor logic that is not in a machine's `setup`; default: none. */
  readonly actors?: Readonly<Record<string, AnyActorLogic>>;
  /** The classes, functions and shared objects that contexts may hold, by name; default: none. */
  readonly constants?: Readonly<Record<string, unknown>>;
  /** For each machine, a function that converts the states of its earlier versions. */
  readonly migrate?: { readonly [Name in keyof M]?: Migrate<M[Name]> };
  /** The most instances per second that this process checks after a deploy; default 1,000. */
  readonly upgradesPerSecond?: number;
  /** How long finished instances are kept, in general or per machine; default: forever. */
  readonly expireAfterMs?: number | { readonly [Name in keyof M]?: number };
  /** The same for failed instances, which `expireAfterMs` does not cover; default: forever. */
  readonly expireFailedAfterMs?: number | { readonly [Name in keyof M]?: number };
  /** Keeps the recent steps of each instance, for `ref.history()`; default false. */
  readonly history?: boolean | HistoryOptions;
  /** A process that is silent for this long loses its jobs to other processes; default 5,000. */
  readonly leaseMs?: number;
  /** An instance is suspended after this many failed attempts at the same work; default 5. */
  readonly maxAttempts?: number;
  /** Lets a failed or interrupted step run its plain actions again, by machine; default false. */
  readonly repeatActions?: boolean | { readonly [Name in keyof M]?: boolean };
  /** By actor name, the most promises that run at once in this process; default: no limit. */
  readonly concurrency?: Readonly<Record<string, number>>;
  /** By actor name, how a promise that fails is retried; default: no retries. */
  readonly retries?: Readonly<Record<string, RetryOptions>>;
  /** The number of idle instances that this process keeps in memory; default 10,000. */
  readonly cacheSize?: number;
  /** The limit on instances with calls, jobs or subscribers in this process; default 50,000. */
  readonly maxInstances?: number;
  /** The limit on unfinished calls in this process; default 100,000. */
  readonly maxPending?: number;
  /** The limit on an instance's stored size, up to 4 MiB; default 1 MiB. */
  readonly maxRecordBytes?: number;
  /** Receives each step that this process commits, after the commit; default: none. */
  readonly onStep?: (step: CommittedStep) => void;
  /** Receives the errors that have no caller; default: a process warning. */
  readonly onError?: (error: ConclaveError) => void;
}

export const MACHINE_OPTIONS: NamesOf<MachineOptions> = {
  machines: 0,
  actors: 0,
  constants: 0,
  migrate: 0,
  upgradesPerSecond: 0,
  expireAfterMs: 0,
  expireFailedAfterMs: 0,
  history: 0,
  leaseMs: 0,
  maxAttempts: 0,
  repeatActions: 0,
  concurrency: 0,
  retries: 0,
  cacheSize: 0,
  maxInstances: 0,
  maxPending: 0,
  maxRecordBytes: 0,
  onStep: 0,
  onError: 0,
};

/** The longest machine name, id and idempotency key, in characters. */
const NAME_LENGTH_MAX = 256;
export const ATTEMPTS_MAX = 100;
const MIGRATE_TIMEOUT_MS_MIN = 1_000;
/** With this prefix, a caller may use one idempotency key for a `create` and for a `send`. */
const CREATION_KEY = '\0create ';
const MIB = 1024 * 1024;

/** Throws `USAGE`. */
export function settingsOf(options: MachineOptions): HostSettings {
  const { machines, migrate = {}, onError, onStep } = options;
  if (Array.isArray(machines)) {
    throw usage(
      "the option 'machines' must be an object, not an array, because each instance is stored " +
        "under its machine's name; write { machines: { order } }",
    );
  }
  const entries = Object.entries(machines ?? {});
  if (entries.length === 0 || isMachine(machines)) {
    throw usage("the option 'machines' must name at least one machine: { machines: { order } }");
  }
  for (const [name, machine] of entries) {
    checkMachineName(name);
    const unsupported = unsupportedVersionOf(machine);
    if (unsupported !== undefined) throw usage(`machines.${name} is ${unsupported}`);
    if (!isMachine(machine)) {
      throw usage(`machines.${name} is not an XState 5 machine; pass the result of createMachine`);
    }
  }
  for (const [name, hook] of Object.entries({ onError, onStep })) {
    if (hook !== undefined && typeof hook !== 'function') throw usage(`${name} must be a function`);
  }
  const actors = new Map([...entries, ...Object.entries(options.actors ?? {})]);
  for (const [name, logic] of actors) {
    if (typeof logic?.transition !== 'function') throw usage(`actors.${name} is not actor logic`);
  }
  for (const machine of machinesIn(actors.values())) {
    checkXState(machine);
    checkUnnamedInvokes(machine);
  }
  const { constants: named = {} } = options;
  if (typeof named !== 'object' || named === null || Array.isArray(named)) {
    throw usage("the option 'constants' must be an object, such as { constants: { Money } }");
  }
  const constants = constantsOf(named, actors);
  const migrations = perMachine('migrate', migrate, machines, 'a function', (it) => {
    return typeof it === 'function';
  });
  const leaseMs = integer('leaseMs', options.leaseMs ?? 5_000, 100, 3_600_000);
  const definitions = new Map<string, Definition>();
  for (const [name, machine] of entries) {
    definitions.set(name, {
      machine,
      actors,
      machines: Object.keys(machines),
      peers: definitions,
      constants,
      migrate: migrations.get(name),
      migrateTimeoutMs: Math.max(MIGRATE_TIMEOUT_MS_MIN, Math.ceil(leaseMs / 2)),
    });
  }
  return {
    definitions,
    expireAfterMs: expiriesOf('expireAfterMs', options),
    expireFailedAfterMs: expiriesOf('expireFailedAfterMs', options),
    history: historyOptionsOf(options.history ?? false),
    concurrency: concurrencyOf(options.concurrency ?? {}, actors),
    retries: retriesOf(options.retries ?? {}, actors),
    upgradesPerSecond: integer('upgradesPerSecond', options.upgradesPerSecond ?? 1_000, 1, 100_000),
    leaseMs,
    maxAttempts: integer('maxAttempts', options.maxAttempts ?? 5, 1, ATTEMPTS_MAX),
    repeatActions: repeatActionsOf(options),
    onStep,
    cacheSize: integer('cacheSize', options.cacheSize ?? 10_000, 0, 10_000_000),
    maxInstances: integer('maxInstances', options.maxInstances ?? 50_000, 1, 10_000_000),
    maxPending: integer('maxPending', options.maxPending ?? 100_000, 1, 100_000_000),
    maxRecordBytes: integer('maxRecordBytes', options.maxRecordBytes ?? MIB, 1, 4 * MIB),
  };
}

function expiriesOf(
  option: 'expireAfterMs' | 'expireFailedAfterMs',
  options: MachineOptions,
): ReadonlyMap<string, number> {
  const { machines, [option]: given = {} } = options;
  const expiries =
    typeof given === 'number'
      ? Object.fromEntries(Object.keys(machines).map((name) => [name, given]))
      : given;
  const isDuration = (it: unknown): boolean => typeof it === 'number' && it >= 0;
  return perMachine(option, expiries, machines, 'a number from 0', isDuration);
}

function repeatActionsOf({
  machines,
  repeatActions = {},
}: MachineOptions): HostSettings['repeatActions'] {
  if (typeof repeatActions === 'boolean') {
    return new Map(Object.keys(machines).map((name) => [name, repeatActions]));
  }
  if (typeof repeatActions !== 'object' || Array.isArray(repeatActions)) {
    throw usage('repeatActions must be a boolean, or an object such as { order: true }');
  }
  const isBoolean = (it: unknown): boolean => typeof it === 'boolean';
  return perMachine('repeatActions', repeatActions, machines, 'a boolean', isBoolean);
}

/** Neither value of `repeatActions` suits all actions, so the user should choose one. */
export function warnOfPlainActions({ definitions, repeatActions }: HostSettings): void {
  const names = [...definitions]
    .filter(([name, { machine }]) => !repeatActions.has(name) && hasPlainActions(machine) === 'yes')
    .map(([name]) => `'${name}'`);
  if (names.length === 0) return;
  warnOnce(
    `a crash can interrupt the plain actions in ${names.join(', ')}, and repeatActions is not ` +
      'set. Set it to true if they are safe to run twice: an interrupted step then runs again. ' +
      'Set it to false (the default) to run them at most once: an interrupted send is then ' +
      'undone, and an interrupted timer, message or actor result suspends its instance until ' +
      'you call retry() or skip().',
    'CONCLAVE_REPEAT_ACTIONS',
  );
}

function concurrencyOf(
  limits: Readonly<Record<string, number>>,
  actors: ReadonlyMap<string, AnyActorLogic>,
): HostSettings['concurrency'] {
  if (typeof limits !== 'object') throw usage('concurrency must be an object: { charge: 10 }');
  return Object.entries(limits).map(([name, limit]) => {
    integer(`concurrency.${name}`, limit, 1, 10_000_000);
    const logics = logicsNamed(name, actors);
    if (logics.length > 0) return { name, logics, limit };
    throw usage(`concurrency.${name} names no promise in setup({ actors }) or in 'actors'`);
  });
}

function retriesOf(
  retries: Readonly<Record<string, RetryOptions>>,
  actors: ReadonlyMap<string, AnyActorLogic>,
): HostSettings['retries'] {
  checkObject('retries', retries, '{ charge: { maxAttempts: 5 } }');
  return Object.entries(retries).map(([name, given]) => {
    const option = `retries.${name}`;
    const logics = logicsNamed(name, actors).filter(isPromiseLogic);
    if (logics.length === 0) {
      const advice = "use an invoke's src, not its id";
      throw usage(`${option} names no promise in setup({ actors }) or in 'actors'; ${advice}`);
    }
    return { ...retryPolicyOf(name, given), logics };
  });
}

/** Several machines may use the same name for different logic. The result omits machines. */
function logicsNamed(name: string, actors: ReadonlyMap<string, AnyActorLogic>): AnyActorLogic[] {
  const catalogs = [actors, ...machinesIn(actors.values()).map(catalogOf)];
  return catalogs.flatMap((it) => it.get(name) ?? []).filter((it) => !isMachine(it));
}

function perMachine<T>(
  option: string,
  values: Readonly<Record<string, T | undefined>>,
  machines: Machines,
  expected: string,
  isValid: (value: unknown) => boolean,
): ReadonlyMap<string, T> {
  if (typeof values !== 'object' || values === null) {
    throw usage(`${option} must be an object that has ${expected} for each machine name`);
  }
  const given = Object.entries(values).filter((it): it is [string, T] => it[1] !== undefined);
  for (const [name, value] of given) {
    if (!Object.hasOwn(machines, name)) throw usage(`${option}.${name} is not in 'machines'`);
    if (!isValid(value)) throw usage(`${option}.${name} must be ${expected}`);
  }
  return new Map(given);
}

export function checkName(what: string, name: unknown): void {
  const isValid = typeof name === 'string' && name.length > 0 && name.length <= NAME_LENGTH_MAX;
  if (isValid && name.isWellFormed()) return;
  const given = typeof name === 'string' ? JSON.stringify(name.slice(0, 40)) : typeof name;
  throw usage(
    `${what} must be a Unicode string of 1 to ${NAME_LENGTH_MAX} characters, not ${given}`,
  );
}

function checkMachineName(name: string): void {
  checkName("a machine's name", name);
  if (name.includes('/')) throw usage(`a machine's name must not contain a slash: '${name}'`);
}

/** Returns the key of an instance. Throws `USAGE`. */
export function checkedKey(machine: string, id: string): string {
  checkMachineName(machine);
  checkName('an id', id);
  return keyOf(machine, id);
}

/** Returns a copy of the option `create`. Throws `USAGE`. */
export function checkedCreation(create: unknown): Creation | undefined {
  if (create === undefined || create === false) return undefined;
  const isObject = typeof create === 'object' && create !== null;
  if (create === true || (isObject && Object.keys(create).every((it) => it === 'input'))) {
    return { input: copyOf((create as Creation).input) };
  }
  throw usage("the option 'create' must be true, or hold the machine's input: { input }");
}

/** Returns the request of `create`, with a copy of its input. Throws `USAGE`. */
export function checkedCreateRequest(
  options: { readonly input?: unknown; readonly idempotencyKey?: string | undefined } | undefined,
): StepRequest {
  const request = { type: 'create', input: copyOf(options?.input) } as const;
  const key = options?.idempotencyKey;
  if (key === undefined) return request;
  checkName('an idempotency key', key);
  return { ...request, idempotencyKey: CREATION_KEY + key };
}

export function checkEvent(event: unknown): asserts event is AnyEventObject {
  const type = (event as Partial<AnyEventObject> | undefined)?.type;
  if (typeof type !== 'string') {
    throw usage("an event must be an object with a string type, such as { type: 'pay' }");
  }
  if (type === '*' || (type.startsWith('xstate.') && type !== 'xstate.route')) {
    throw usage(`the event type '${type}' is reserved for XState; choose another type`);
  }
}
