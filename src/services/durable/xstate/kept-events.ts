/**
 * Keeps a deploy from losing an event. A host _keeps_ an event that its own code would ignore, if a
 * handler of the sending code (`handlers.ts`) may have accepted it. Equal code keeps no event.
 * If an event carries no handlers, the host consults the shapes of the later deploys instead.
 */
import type { AnyEventObject, AnyMachineSnapshot, AnyStateNode } from 'xstate';
import {
  isMachine,
  isRunning,
  machineSnapshotOf,
  nodesOf,
} from '../../../runtime/xstate/internals.js';
import type { Definition } from '../definition.js';
import type { HandlerChange } from '../instance-errors.js';
import type { Actor } from './adapter.js';
import {
  decodeHandlers,
  EMPTY,
  type Handler,
  handlersIn,
  kindOfHandler,
  localHandlersOf,
  NAMED,
  type OwnHandler,
  type SentHandlers,
} from './handlers.js';
import { handles, isUnknown, type LaterDeploy } from './later-deploys.js';
import { pathOfState, type Shape, shapeOf, stampOf } from './shape.js';

/** An event that waits for an actor of its instance. */
export interface StoredEvent {
  readonly target: Actor | undefined;
  readonly event: AnyEventObject;
  /** Undefined if the sender lacks the recipient's machine, and in an older stored event. */
  readonly handlers?: string | undefined;
  /** When the sender created the event. Undefined for a call or the event of a callback. */
  readonly storedMicros?: number | undefined;
}

/** The change that would make this host lose the event, now or in a `future` state. */
export function reasonToKeep(
  own: Definition,
  later: readonly LaterDeploy[],
  stored: StoredEvent,
  future?: AnyMachineSnapshot,
): HandlerChange | undefined {
  const { target, event, handlers: json } = stored;
  if (target === undefined || !isMachine(target.logic) || !isRunning(target)) return undefined;
  if (json ? json === localHandlersOf(own, target, event.type) : later.length === 0)
    return undefined;
  const snapshot = future ?? machineSnapshotOf(target);
  const { machine, _nodes: active } = snapshot;
  const name = shapeOf(own).names.get(target.logic);
  const ours = handlersIn(machine, event.type).filter((it) =>
    active.map(pathOfState).includes(it.path),
  );
  for (const sender of json ? [decodeHandlers(json)] : presumedHandlersOf(own, later, stored)) {
    const sent = sender.handlers.filter(({ logic = name }) => logic === name);
    // Only the `migrate` of a later deploy is still ahead of the instance.
    const migrates = later.some(({ id }) => stampOf(id) === sender.migrator);
    const theirs = sent.filter(({ path }) => mayBeActive(machine.root, active, path, { migrates }));
    const changed = theirs.filter((it) => it.kind !== EMPTY && !isPreserved(it, theirs, ours));
    if (json && own.migrate) changed.push(...editedInRenamedState(target, event.type, sent, ours));
    // A wildcard that logs all events does not replace a handler that names the event.
    const lost = changed.find(({ kind }) => kind > acceptingKindOf(snapshot, event));
    if (lost === undefined) continue;
    if (ours.some((it) => isSame(lost, it) && it.path === lost.path)) return 'overridden';
    return ours.some(({ kind }) => kind === lost.kind) ? 'guard' : 'removed';
  }
  return undefined;
}

/** Whether `ours` accept each event that this one of `theirs` accepts. */
function isPreserved(
  handler: Handler,
  theirs: readonly Handler[],
  ours: readonly OwnHandler[],
): boolean {
  const overriding = overridesOf(handler, theirs);
  const isKnown = (own: Handler): boolean =>
    overriding.some((it) => isSame(it, own) && it.path === own.path);
  return ours.some((own) => {
    const isInPlace = own.path === handler.path || !own.isInline;
    return isSame(handler, own) && isInPlace && overridesOf(own, ours).every(isKnown);
  });
}

/** The empty handlers that XState tries first: those before it in its state, and in descendants. */
function overridesOf(handler: Handler, all: readonly Handler[]): readonly Handler[] {
  return all.filter(({ kind, path }, at) => {
    if (kind !== EMPTY) return false;
    if (path === handler.path) return at < all.indexOf(handler) || handler.kind !== NAMED;
    return handler.path === '' || path.startsWith(`${handler.path}.`);
  });
}

function isSame({ kind, guard, earlierGuard }: Handler, own: Handler): boolean {
  return (
    kind === own.kind &&
    (guard === undefined ? earlierGuard === own.earlierGuard : guard === own.guard)
  );
}

/**
 * A migration may have renamed the recipient's state, if it has gained handlers. Returns the
 * sender's handlers in the states that no longer exist, unless a state has gained them unchanged.
 */
function editedInRenamedState(
  target: Actor,
  type: string,
  sent: readonly Handler[],
  ours: readonly Handler[],
): readonly Handler[] {
  const { machine } = machineSnapshotOf(target);
  const gained = handlersIn(machine, type).filter((it) =>
    sent.every(({ path }) => path !== it.path),
  );
  if (!gained.some((it) => ours.includes(it))) return [];
  const paths = [...nodesOf(machine).values()].map(pathOfState);
  return sent.filter((it) => !paths.includes(it.path) && !gained.some((own) => isSame(it, own)));
}

/**
 * An event without handlers may be meant for any later deploy that ran when it was stored. If the
 * own machine never names the event, the time does not matter: a sender may outlast a rollback.
 */
function presumedHandlersOf(
  own: Definition,
  later: readonly LaterDeploy[],
  { target, event: { type }, storedMicros }: StoredEvent,
): readonly SentHandlers[] {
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
    const handlers = added.map((path) => ({ path, kind: NAMED, guard: '', earlierGuard: '' }));
    return { migrator: deploy.hasMigrate ? stampOf(deploy.id) : '', handlers };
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
  for (let next: AnyStateNode | undefined = root; next !== undefined;) {
    nearest = next;
    next = Object.values(nearest.states).find(isOnPath);
  }
  if (!active.includes(nearest)) return false;
  return pathOfState(nearest) === path || nearest.type !== 'compound' || migrates;
}

/** Whether a machine takes a transition for the event now. Other logic always receives it. */
export function canHandle(actor: Actor, event: AnyEventObject): boolean {
  return !isMachine(actor.logic) || acceptingKindOf(machineSnapshotOf(actor), event) !== EMPTY;
}

/** The highest kind among the transitions that a machine takes for the event now. */
function acceptingKindOf(snapshot: AnyMachineSnapshot, event: AnyEventObject): number {
  try {
    return Math.max(
      EMPTY,
      ...snapshot.machine.getTransitionData(snapshot, event).map(kindOfHandler),
    );
  } catch {
    // The step reports the error of the guard.
    return NAMED;
  }
}
