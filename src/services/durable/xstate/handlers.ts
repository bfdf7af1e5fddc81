/**
 * Keeps a deploy from losing an event. A delayed event or a message carries the _handlers_ that the
 * sending code has for it. The host keeps the event if its own code would ignore the event, and has
 * lost or overridden one of those handlers in an active state. Equal code never keeps an event.
 *
 * If an event carries no list of handlers, the host consults the shapes of the later deploys
 * instead. An event that is set aside is stored as a timer without a deadline.
 */
import { inspect } from 'node:util';
import type { AnyEventObject, AnyStateMachine, AnyStateNode } from 'xstate';
import { machineOf } from '../../../../actors/durable/protocol.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Definition } from '../definition.js';
import type { Address } from '../record/address.js';
import { hashOf } from './earlier-shape.js';
import { type Actor, isMachine, isRunning, machineSnapshotOf, nodesOf } from './internals.js';
import { handles, isUnknown, type LaterDeploy } from './later-deploys.js';
import { pathOfState, type Shape, shapeOf, stampOf } from './shape.js';

/** The kinds of handlers. These numbers are stored. An empty one has no target and no action. */
const EMPTY = 0;
const WILDCARD = 1;
const NAMED = 2;

const GUARD_CHARS = 6;
/** Event types may contain data, so a machine's cache is cleared when it has this many. */
const CACHED_TYPES_MAX = 1_024;

/**
 * One transition of the state with this path. `guard` is empty if it has none. `logic` names a
 * child machine if the sender does not know which one receives the event.
 */
type Handler = readonly [path: string, kind: number, guard: string, logic?: string];
/** The stored form is this tuple as JSON. `migrator` stamps a sending deploy that has `migrate`. */
type Handlers = readonly [migrator: string, handlers: readonly Handler[]];

interface CachedHandlers {
  readonly all: readonly Handler[];
  readonly json: string;
}

/** An event that waits for an actor of its instance. */
export interface StoredEvent {
  readonly target: Actor | undefined;
  readonly event: AnyEventObject;
  /** Undefined if the sender lacks the recipient's machine, or ran an earlier release. */
  readonly handlers?: string | undefined;
  /** When the sender created the event. Undefined for a call or the event of a callback. */
  readonly storedMicros?: number | undefined;
}

/** By machine and event type. */
const caches = new WeakMap<AnyStateMachine, Map<string, CachedHandlers>>();

/** The handlers of an event for an actor of the sender's own instance. */
export function localHandlersOf(
  own: Definition,
  { logic }: Actor,
  type: string,
): string | undefined {
  if (!isMachine(logic) || type.startsWith('xstate.')) return undefined;
  return encodeHandlers(own, handlersIn(logic, type).json);
}

/** The handlers of a message. Undefined if this process lacks the recipient's machine. */
export function remoteHandlersOf(own: Definition, to: Address, type: string): string | undefined {
  const recipient = own.peers.get(machineOf(to.key));
  if (recipient === undefined) return undefined;
  if (to.actor === 0) return encodeHandlers(recipient, handlersIn(recipient.machine, type).json);
  const ofChildren = [...shapeOf(recipient).names].flatMap(([logic, name]) => {
    return isMachine(logic) ? handlersIn(logic, type).all.map((it) => [...it, name]) : [];
  });
  return encodeHandlers(recipient, JSON.stringify(ofChildren));
}

function encodeHandlers(definition: Definition, json: string): string {
  return `["${definition.migrate ? stampOf(shapeOf(definition).id) : ''}",${json}]`;
}

function handlersIn(machine: AnyStateMachine, type: string): CachedHandlers {
  const cache = getOrAdd(caches, machine, () => new Map<string, CachedHandlers>());
  if (cache.size >= CACHED_TYPES_MAX) cache.clear();
  return getOrAdd(cache, type, () => {
    const all = [...nodesOf(machine).values()].flatMap((node) => handlersOfState(node, type));
    return { all, json: JSON.stringify(all) };
  });
}

/**
 * A guard is known by its name and parameters, or else by its position. Its source text is no use,
 * because two builds of one source would then keep all the events that their guards reject.
 */
function handlersOfState(node: AnyStateNode, type: string): readonly Handler[] {
  const matching = [...node.transitions].filter(([descriptor]) => handles(descriptor, type));
  return matching.flatMap(([descriptor, transitions]) =>
    transitions.map(({ guard, target, actions }, at): Handler => {
      const kind = !target && actions.length === 0 ? EMPTY : descriptor === '*' ? WILDCARD : NAMED;
      const name = inspect(typeof guard === 'function' ? at : guard, { depth: null, sorted: true });
      return [pathOfState(node), kind, guard ? hashOf(name).slice(0, GUARD_CHARS) : ''];
    }),
  );
}

/** Whether this host's machine would ignore an event that the sender's machine may handle. */
export function wouldBeLost(
  own: Definition,
  later: readonly LaterDeploy[],
  stored: StoredEvent,
): boolean {
  const { target, event, handlers } = stored;
  if (target === undefined || !isMachine(target.logic) || !isRunning(target)) return false;
  if (handlers === undefined && later.length === 0) return false;
  if (handlers !== undefined && handlers === localHandlersOf(own, target, event.type)) return false;
  const senders = handlers
    ? [JSON.parse(handlers) as Handlers]
    : presumedHandlersOf(own, later, stored);
  const { machine, _nodes: active } = machineSnapshotOf(target);
  const name = shapeOf(own).names.get(target.logic);
  const theirs = senders.flatMap(([migrator, all]) => {
    // Only the `migrate` of a later deploy is still ahead of the instance.
    const migrates = later.some(({ id }) => stampOf(id) === migrator);
    return all.filter(([path, , , logic = name]) => {
      return logic === name && mayBeActive(machine.root, active, path, { migrates });
    });
  });
  if (theirs.every(isEmpty)) return false;
  const paths = active.map(pathOfState);
  const ours = handlersIn(machine, event.type).all.filter(([path]) => paths.includes(path));
  const isRemoved = theirs.some((it) => !isEmpty(it) && !includes(ours, it));
  const isOverridden = ours.some((it) => isEmpty(it) && !includes(theirs, it));
  if (!isRemoved && !isOverridden) return false;
  // A wildcard that logs all events does not replace a handler.
  return !canHandle(target, event) || (theirs.some(isNamed) && !ours.some(isNamed));
}

function isEmpty([, kind]: Handler): boolean {
  return kind === EMPTY;
}

function isNamed([, kind]: Handler): boolean {
  return kind === NAMED;
}

function includes(all: readonly Handler[], [path, kind, guard]: Handler): boolean {
  return all.some((it) => it[0] === path && it[1] === kind && it[2] === guard);
}

/**
 * An event without handlers may be meant for any later deploy that ran when it was stored. If the
 * own machine never names the event, the time does not matter: a sender may outlast a rollback.
 */
function presumedHandlersOf(
  own: Definition,
  later: readonly LaterDeploy[],
  { target, event: { type }, storedMicros }: StoredEvent,
): readonly Handlers[] {
  if (type.startsWith('xstate.')) return [];
  const { logic, machineVersion } = target as Actor;
  const name = shapeOf(own).names.get(logic) as string;
  const namingStatesOf = ({ logics }: Shape): readonly string[] =>
    [...(logics.get(name)?.states ?? [])].flatMap(([path, { events }]) => {
      return events.some((it) => it !== '*' && handles(it, type)) ? [path] : [];
    });
  const ownPaths = namingStatesOf(shapeOf(own));
  const deploys = later.filter((it) => {
    if (ownPaths.length === 0 && !isUnknown(it)) return true;
    if (storedMicros === undefined) return it.rolledBackMicros < Infinity;
    return it.addedMicros <= storedMicros && storedMicros < it.rolledBackMicros;
  });
  return deploys.map((deploy) => {
    // A shape has no guards. They are presumed to be the same within a version.
    const hasSameGuards = isUnknown(deploy) || deploy.logics.get(name)?.version === machineVersion;
    const paths = isUnknown(deploy) ? [''] : namingStatesOf(deploy);
    const added = paths.filter((it) => !hasSameGuards || !ownPaths.includes(it));
    return [deploy.hasMigrate ? stampOf(deploy.id) : '', added.map((it) => [it, NAMED, ''])];
  });
}

/**
 * Whether the sender's state with this path may be active once the sender has loaded the instance.
 * A load enters new child states and regions, and only `migrate` can enter any other new state.
 */
function mayBeActive(
  root: AnyStateNode,
  active: readonly AnyStateNode[],
  path: string,
  { migrates }: { readonly migrates: boolean },
): boolean {
  const isOnPath = (node: AnyStateNode): boolean => `${path}.`.startsWith(`${pathOfState(node)}.`);
  let nearest = root;
  for (let next: AnyStateNode | undefined = root; next !== undefined; ) {
    nearest = next;
    next = Object.values(nearest.states).find(isOnPath);
  }
  if (!active.includes(nearest)) return false;
  return pathOfState(nearest) === path || nearest.type !== 'compound' || migrates;
}

/** Whether a machine takes a transition for the event now. Other logic always receives it. */
export function canHandle(actor: Actor, event: AnyEventObject): boolean {
  try {
    return !isMachine(actor.logic) || machineSnapshotOf(actor).can(event);
  } catch {
    // The step reports the error of the guard.
    return true;
  }
}
