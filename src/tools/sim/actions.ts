/**
 * Manual actions on a simulation, such as killing an actor from the visualizer. Actions are plain
 * data, so that a link or a trace can store them and a replay can repeat them at the same point.
 */
import type { Address, Micros } from '../../../actors/ports.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import type { ScenarioRequest, ScenarioRun } from './scenario.js';
import type { Simulation } from './simulation.js';

/**
 * A fault or a client request that you apply to a running simulation.
 *
 * @example
 * const action: SimAction = { type: 'kill', actor: 'n1' };
 * new SimulationSession({ scenario: 'raft-lab', seed: 1 }).act(action);
 */
export type SimAction =
  /**
   * Kills the actor now. The default kind of crash, `power`, may lose writes that were not synced.
   */
  | { readonly type: 'kill'; readonly actor: Address; readonly crash?: 'power' | 'process' }
  | { readonly type: 'restart'; readonly actor: Address }
  | { readonly type: 'pause'; readonly actor: Address }
  | { readonly type: 'resume'; readonly actor: Address }
  /** Moves the actor's clock forward, so its timers fire early. */
  | { readonly type: 'jump'; readonly actor: Address; readonly micros: Micros }
  /** Cuts one direction of a link. `*` as `from` or `to` means every name. */
  | { readonly type: 'cut'; readonly from: Address; readonly to: Address }
  | { readonly type: 'mend'; readonly from: Address; readonly to: Address }
  | { readonly type: 'slow'; readonly from: Address; readonly to: Address; readonly micros: Micros }
  | { readonly type: 'lose'; readonly from: Address; readonly to: Address; readonly ppm: number }
  /** Loses one message, unless it has already arrived. `message` is its id in the trace. */
  | { readonly type: 'dropMessage'; readonly message: number }
  /** Postpones one message, unless it has already arrived. Later messages overtake it. */
  | { readonly type: 'delayMessage'; readonly message: number; readonly micros: Micros }
  /** Cuts all links between different groups, and restores the links within each group. */
  | { readonly type: 'partition'; readonly groups: readonly (readonly Address[])[] }
  /** Restores all links to their initial, fault-free settings. */
  | { readonly type: 'heal' }
  /** Sends a request through the scenario's own client. */
  | { readonly type: 'ask'; readonly request: ScenarioRequest };

/**
 * An action and its position in the run: after `step` events, at virtual time `at`.
 *
 * @example
 * const placed: PlacedAction = { step: 0, at: 0, action: { type: 'pause', actor: 'n1' } };
 */
export interface PlacedAction {
  readonly step: number;
  readonly at: Micros;
  readonly action: SimAction;
}

/**
 * The actions applied to a run, and the position at which the run stopped.
 *
 * @example
 * const session = new SimulationSession({ scenario: 'raft-lab', seed: 1 });
 * session.runUntil(1_000_000);
 * const driven: DrivenRun = session.driven;
 * simulate({ scenario: 'raft-lab', seed: 1, driven }); // replays the first second
 */
export interface DrivenRun {
  readonly actions: readonly PlacedAction[];
  readonly end: { readonly step: number; readonly at: Micros };
}

/**
 * A wildcard for `from` or `to` in a link action. It matches every actor and endpoint.
 *
 * @example
 * const mute: SimAction = { type: 'cut', from: 'n1', to: EVERYBODY };
 */
export const EVERYBODY = '*';

/** Applies an action now. Throws a RangeError if it names an unknown actor or message. */
export function perform(sim: Simulation, run: ScenarioRun, action: SimAction): void {
  check(sim, action);
  note(sim, action);
  const row = PERFORM[action.type] as (
    action: SimAction,
    sim: Simulation,
    run: ScenarioRun,
  ) => void;
  row(action, sim, run);
}

type Rows = {
  readonly [T in SimAction['type']]: (
    action: Extract<SimAction, { type: T }>,
    sim: Simulation,
    run: ScenarioRun,
  ) => void;
};

const PERFORM: Rows = {
  kill: ({ actor, crash = 'power' }, sim) => sim.kill(actor, crash),
  restart: ({ actor }, sim) => sim.restart(actor),
  pause: ({ actor }, sim) => sim.pause(actor),
  resume: ({ actor }, sim) => sim.resume(actor),
  jump: ({ actor, micros }, sim) => sim.actor(actor).jumpClock(micros),
  partition: ({ groups }, sim) => sim.network.partition(groups),
  heal: (_, sim) => {
    sim.network.heal();
    sim.network.setAll(sim.plainLink);
    sim.unclog();
  },
  cut: (action, sim) => forLinks(sim, action, (from, to) => sim.network.cut(from, to)),
  mend: (action, sim) => forLinks(sim, action, (from, to) => sim.network.mend(from, to)),
  slow: (action, sim) => {
    const delay = { kind: 'constant', micros: action.micros } as const;
    forLinks(sim, action, (from, to) => sim.network.setLink(from, to, { delay }));
  },
  lose: (action, sim) => {
    const { ppm: dropPpm } = action;
    // A shrunk run would otherwise remove the losses that the user asks for.
    const { choices } = sim.kernel;
    const { filter } = choices;
    choices.filter = filter && ((choice) => choice.source === 'loss' || filter(choice));
    forLinks(sim, action, (from, to) => sim.network.setLink(from, to, { dropPpm }));
  },
  dropMessage: ({ message }, sim) => sim.dropMessage(message),
  delayMessage: ({ message, micros }, sim) => sim.delayMessage(message, micros),
  ask: ({ request }, _, run) => {
    if (run.ask === undefined) throw new RangeError('this scenario takes no requests');
    run.ask(request);
  },
};

/**
 * Validates an action before it is applied. An invalid action must not change the run, because a
 * replay would then differ.
 */
function check(sim: Simulation, action: SimAction): void {
  if ('actor' in action) sim.actor(action.actor);
  if ('from' in action) linksOf(sim, action);
  if ('message' in action && !(isCount(action.message) && action.message < sim.messageCount)) {
    throw new RangeError(`message ${action.message} has not been sent`);
  }
  if (action.type === 'delayMessage' && !isMicros(action.micros)) {
    throw new RangeError(`a delay must be a whole number from 0 to ${MICROS_MAX} µs`);
  }
  if (action.type !== 'partition') return;
  const names = action.groups.flat();
  const all = sim.names();
  const unknownName = names.find((name) => !all.includes(name));
  if (unknownName !== undefined)
    throw new RangeError(`no actor or endpoint is named '${unknownName}'`);
  if (new Set(names).size < names.length)
    throw new RangeError('a name appears twice in the groups of the partition');
}

type LinkAction = Extract<SimAction, { readonly from: Address }>;

function forLinks(
  sim: Simulation,
  action: LinkAction,
  change: (from: Address, to: Address) => void,
): void {
  for (const [from, to] of linksOf(sim, action)) change(from, to);
}

function linksOf(sim: Simulation, { from, to }: LinkAction): readonly [Address, Address][] {
  const all = sim.names();
  const known = (name: Address): readonly Address[] => {
    if (name === EVERYBODY) return all;
    if (!all.includes(name)) throw new RangeError(`no actor or endpoint is named '${name}'`);
    return [name];
  };
  const tos = known(to);
  return known(from).flatMap((a) =>
    tos.filter((b) => b !== a).map((b): [string, string] => [a, b]),
  );
}

/** Records the action in the trace as a fault. Client requests are not faults. */
function note(sim: Simulation, action: SimAction): void {
  if (action.type === 'ask') return;
  const { type, ...detail } = action;
  const actor = 'actor' in action ? action.actor : '';
  sim.kernel.record(actor, { type: 'fault', fault: type, detail });
}

type Check = (value: unknown) => boolean;

const NAME_CHARS = 64;
const MICROS_MAX = 60_000_000;
const isName: Check = (it) => typeof it === 'string' && it.length > 0 && it.length <= NAME_CHARS;
const isMicros: Check = (it) => isCount(it) && (it as number) <= MICROS_MAX;
const isPpm: Check = (it) => isCount(it) && (it as number) <= 1_000_000;
const isNames: Check = (it) => Array.isArray(it) && it.length <= NAME_CHARS && it.every(isName);

const FIELDS: Readonly<Record<SimAction['type'], Readonly<Record<string, Check>>>> = {
  kill: { actor: isName, crash: (it) => it === undefined || it === 'power' || it === 'process' },
  restart: { actor: isName },
  pause: { actor: isName },
  resume: { actor: isName },
  jump: { actor: isName, micros: isMicros },
  cut: { from: isName, to: isName },
  mend: { from: isName, to: isName },
  slow: { from: isName, to: isName, micros: isMicros },
  lose: { from: isName, to: isName, ppm: isPpm },
  dropMessage: { message: isCount },
  delayMessage: { message: isCount, micros: isMicros },
  partition: { groups: (it) => Array.isArray(it) && it.length <= NAME_CHARS && it.every(isNames) },
  heal: {},
  ask: { request: (it) => isObject(it) && typeof (it as { type?: unknown }).type === 'string' },
};

/**
 * Validates an untrusted list of actions, such as one from a link or a trace. Throws a
 * `ConclaveError` with code `INPUT` if an action is malformed or out of order.
 *
 * @example
 * const actions = readActions(JSON.parse('[{"step":0,"at":0,"action":{"type":"heal"}}]'));
 */
export function readActions(value: unknown): readonly PlacedAction[] {
  if (!Array.isArray(value)) throw new ConclaveError('INPUT', 'the actions must be an array');
  let last = { step: 0, at: 0 };
  return value.map((item, position) => {
    const placed = item as PlacedAction;
    const isPlaced = isObject(item) && isCount(placed.step) && isCount(placed.at);
    if (!isPlaced || placed.step < last.step || placed.at < last.at || !isAction(placed.action)) {
      throw new ConclaveError('INPUT', `action ${position} is malformed or out of order`);
    }
    last = placed;
    return { step: placed.step, at: placed.at, action: placed.action };
  });
}

/**
 * Validates an untrusted `DrivenRun`. Throws a `ConclaveError` with code `INPUT` if malformed.
 *
 * @example
 * const driven = readDriven(JSON.parse('{"actions":[],"end":{"step":10,"at":0}}'));
 */
export function readDriven(value: unknown): DrivenRun {
  const { actions, end } = isObject(value) ? (value as DrivenRun) : { actions: [], end: null };
  if (!isObject(end) || !isCount(end.step) || !isCount(end.at)) {
    throw new ConclaveError('INPUT', 'the run has no valid end position');
  }
  return { actions: readActions(actions), end: { step: end.step, at: end.at } };
}

/** Whether an untrusted value is a valid action with no extra fields. */
export function isAction(value: unknown): value is SimAction {
  if (!isObject(value)) return false;
  const { type } = value as { type?: unknown };
  if (typeof type !== 'string' || !Object.hasOwn(FIELDS, type)) return false;
  const fields = FIELDS[type as SimAction['type']];
  const isKnown = Object.keys(value).every(
    (name) => name === 'type' || Object.hasOwn(fields, name),
  );
  const all = Object.entries(fields);
  return isKnown && all.every(([name, check]) => check((value as Record<string, unknown>)[name]));
}

function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
