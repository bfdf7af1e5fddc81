/**
 * Finds the features of XState that an actor cannot use. XState's interpreter does not run an
 * actor's machine, so nothing would start its delays and child actors or deliver its own events.
 */
import type { AnyStateMachine, AnyStateNode } from 'xstate';

const USE_TIMER =
  "emit an effect whose row in 'perform' calls timers.set() or timers.cancel(), and turn the " +
  "'timer' input into an event in 'receive'";
const USE_ACTOR =
  'start and stop other actors with system.spawn() and system.stop(), and reach them with an ' +
  'effect that calls router.send()';
const USE_ROUTER = "emit an effect whose row in 'perform' calls router.send()";
const USE_EFFECT = "emit an effect, and do the work in its row in 'perform'";

/** What to write instead of each feature. */
const ALTERNATIVES: Readonly<Record<string, string>> = {
  after: USE_TIMER,
  cancel: USE_TIMER,
  invoke: `${USE_EFFECT}; the result comes back as a 'message' or 'completed' input`,
  raise: `use an eventless ('always') transition, or for a delay ${USE_TIMER}`,
  spawn: USE_ACTOR,
  spawnChild: USE_ACTOR,
  stopChild: USE_ACTOR,
  sendTo: USE_ROUTER,
  sendParent: USE_ROUTER,
  log: "emit an effect whose row in 'perform' calls logger.log()",
};

/** The parts of a built-in action that say what it does. */
interface BuiltInAction {
  readonly type?: string;
  /** The argument of `assign`: a function, or an object of values and functions. */
  readonly assignment?: unknown;
  /** The argument of `enqueueActions`. */
  readonly collect?: unknown;
}

/** Throws an error with the code `USAGE` that names the state and the alternative. */
export function assertSupported(machine: AnyStateMachine): void {
  if (callsSpawn(machine.config.context)) refuse(machine.root, 'spawn');
  const visit = (state: AnyStateNode): void => {
    if (Object.keys(state.config.after ?? {}).length > 0) refuse(state, 'after');
    if (state.invoke.length > 0) refuse(state, 'invoke');
    for (const action of actionsOf(state)) checkAction(state, action);
    for (const child of Object.values(state.states)) visit(child);
  };
  visit(machine.root);
}

/** The actions of a state and of its own transitions. */
export function actionsOf(state: AnyStateNode): unknown[] {
  const transitions = [...state.transitions.values(), state.always ?? []].flat();
  const initial = state.type === 'compound' ? state.initial.actions : [];
  return [...state.entry, ...state.exit, ...initial, ...transitions.flatMap((it) => it.actions)];
}

function checkAction(state: AnyStateNode, action: unknown): void {
  const isInline = typeof action === 'function';
  const name = isInline ? action.name : ((action as { type?: string }).type ?? String(action));
  const implementation = isInline ? action : state.machine.implementations.actions[name];
  // A machine may contain plain functions and unimplemented actions that the actor never reaches.
  // The stepper throws if one of them runs.
  if (implementation === undefined) return;
  const { type, assignment, collect } = implementation as BuiltInAction;
  if (type === 'xstate.emit') return;
  if (type === 'xstate.assign') {
    const assigners =
      typeof assignment === 'function' ? [assignment] : Object.values(assignment ?? {});
    if (assigners.some(callsSpawn)) refuse(state, 'spawn');
  } else if (type === 'xstate.enqueueActions') {
    const [, feature] = ENQUEUED.exec(sourceOf(collect)) ?? [];
    if (feature !== undefined) refuse(state, feature);
  } else if (type?.startsWith('xstate.')) refuse(state, type.slice('xstate.'.length));
}

// The actions of a function can be detected only from its source text. These patterns match the
// usual ways to write them. If the patterns miss a use, the stepper throws when that use is
// executed.
const ENQUEUED = /\benqueue\.(raise|cancel|sendTo|sendParent|spawnChild|stopChild)\(/;
const TAKES_SPAWN = /^[\w\s]*\(\s*\{[^{}]*\bspawn\s*[,}][\s\S]*(?<![.\w$])spawn\(/;
const CALLS_SPAWN_OF_ARGUMENT =
  /^(?:[\w\s]*\()?\s*(\w+)\s*(?:[,)]|=>)[\s\S]*(?<![.\w$])\1\.spawn\(/;

function callsSpawn(assigner: unknown): boolean {
  const source = sourceOf(assigner);
  return TAKES_SPAWN.test(source) || CALLS_SPAWN_OF_ARGUMENT.test(source);
}

/** The source of a function without its comments. It is empty for any other value. */
function sourceOf(value: unknown): string {
  return typeof value === 'function' ? String(value).replace(/\/\*[\s\S]*?\*\/|\/\/.*/g, '') : '';
}

function refuse(state: AnyStateNode, feature: string): never {
  const instead = ALTERNATIVES[feature] ?? USE_EFFECT;
  const where = [state.machine.id, ...state.path].join('.');
  const message =
    `defineActor: the state '${where}' uses '${feature}', which this low-level API cannot run. ` +
    `For an ordinary XState machine, use defineSystem of 'conclave/system'. ` +
    `With defineActor, ${instead}.`;
  throw Object.assign(new TypeError(message), { code: 'USAGE' });
}
