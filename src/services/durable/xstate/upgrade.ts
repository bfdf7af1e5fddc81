/**
 * Checks a stored state against the machine that is deployed now. Changed delays are adapted. Any
 * other difference that could leave the instance waiting forever needs a `migrate` function.
 */

import type {
  AnyEventObject,
  AnyMachineSnapshot,
  AnyStateMachine,
  AnyStateNode,
  StateValue,
} from 'xstate';
import { idOf } from '../../../../actors/durable/protocol.js';
import { ConclaveError, messageOf } from '../../../runtime/support/errors.js';
import {
  hasExclusiveStates,
  mayOverlap,
  withoutOverlaps,
} from '../../../runtime/xstate/exclusive-states.js';
import {
  childrenOf,
  isRunning,
  kindOf,
  machineSnapshotOf,
  nodesOf,
  STOPPED,
} from '../../../runtime/xstate/internals.js';
import { leavesOf, type SnapshotData, snapshotOf } from '../../../runtime/xstate/snapshots.js';
import type { ActorTree } from './actor-tree.js';
import type { Actor } from './adapter.js';
import {
  completedOf,
  type Declarations,
  declarationsOf,
  doneEventType,
  type Invoke,
  isTransient,
  mayHaveMoved,
  NAMED,
} from './declarations.js';
import {
  argumentsOf,
  DEFERRED,
  type InvokeDefinition,
  logicOf,
  START_CHILD,
  startChild,
} from './deferred.js';
import { delaysOf } from './delays.js';
import { confirmOrigin } from './origins.js';
import { shapeOf, stampOf } from './shape.js';
import { adaptDelays, type StoredDelays } from './stored-delays.js';
import { timedMigrate } from './timed-migrate.js';
import { microsOf, type Timer } from './timers.js';

export interface MachineState extends Declarations, SnapshotData<Actor>, StoredDelays {
  readonly version: string | undefined;
}

/** This event selects no transition, but makes XState evaluate the `always` transitions. */
const EVALUATE = { type: 'xstate.init' };
const KEEP_ORDER =
  "keep the order of the actors; if none has moved, let 'migrate' accept the state";
const NAME_TIMERS =
  'deploy the old numbers and give each timer its own named action, wait until ' +
  "'instances check' upgrades no instance, and then change the numbers; " +
  "or change 'version' and add 'migrate', which starts that timer even if it has fired";

/** The checks and changes of one load. */
export class Upgrade {
  /** The jobs whose logic the machine no longer has. */
  readonly missingJobs = new Set<Actor>();
  /** The running unnamed actors whose position may now have the logic of a sibling. */
  readonly doubtfulSpawns = new Set<Actor>();
  readonly #tree: ActorTree;
  readonly #stamp: string | undefined;
  readonly #isMissing: (actor: Actor) => boolean;
  readonly #changed = new Map<Actor, MachineState>();
  readonly #migrated = new Set<Actor>();

  constructor(tree: ActorTree, stamp: string | undefined, isMissing: (actor: Actor) => boolean) {
    this.#tree = tree;
    this.#stamp = stamp;
    this.#isMissing = isMissing;
  }

  /** Returns undefined for a stopped child whose state no longer exists. Throws `INCOMPATIBLE`. */
  restore(
    actor: Actor,
    machine: AnyStateMachine,
    found: MachineState,
  ): AnyMachineSnapshot | undefined {
    const { key, definition } = this.#tree.options;
    const stored = this.#withPossibleHistories(machine, found);
    const { value, context, version } = stored;
    const snapshot = snapshotOf(machine, stored);
    actor.machineVersion = version;
    if (actor._parent === undefined) this.#tree.storedValue = value;
    if (!isRunning(actor) && actor._parent !== undefined) return snapshot;
    if (version !== machine.version) this.#refuseRolledBackVersion(actor, machine, stored);
    const moved = snapshot && isRunning(actor) ? this.#moveOf(actor, snapshot, stored) : undefined;
    const problem = moved ?? this.#problemOf(actor, snapshot, stored);
    const isOutdated = definition.migrate !== undefined && version !== machine.version;
    if (snapshot !== undefined && problem === undefined && !isOutdated) {
      const isChanged = needsUpdate(snapshot, stored) || !hasSameHashes(snapshot, stored);
      if (isRunning(actor) && isChanged) this.#changed.set(actor, stored);
      // Records have details from cluster version 6. The next deploy needs them to match timers.
      const lacksDetails = stored.delays.length > 0 && stored.delayDetails === undefined;
      if (isRunning(actor) && lacksDetails) this.#tree.hasEditedDelays = true;
      return snapshot;
    }
    const input = { id: idOf(key), path: pathOf(actor), version, value, context, problem };
    const result = this.#guarded(actor, value, () => timedMigrate(definition, input));
    if (!result && moved) throw this.#refusal(actor, value, moved, KEEP_ORDER);
    if (!result) throw this.#refusal(actor, value, problem ?? `it has the version ${version}`);
    if (result.value && result.context === undefined) {
      throw this.#refusal(actor, value, 'migrate returned no context', 'return { value, context }');
    }
    const migrated =
      result.value &&
      snapshotOf(machine, { ...stored, value: result.value, context: result.context, order: [] });
    if (!migrated || (migrated.status === 'done' && actor._parent !== undefined)) {
      const state = JSON.stringify(result.value);
      throw this.#refusal(actor, value, `migrate returned the unusable state ${state}`);
    }
    actor.machineVersion = machine.version;
    this.#changed.set(actor, stored);
    this.#migrated.add(actor);
    for (const it of this.doubtfulSpawns) if (it._parent === actor) confirmOrigin(it);
    return migrated;
  }

  /** Starts and stops timers and invoked actors, once all actors have their states. */
  finish(): void {
    const tree = this.#tree;
    const complete = (): void => tree.fireAll(({ id }) => id === DEFERRED.id);
    for (const [actor, found] of this.#changed) {
      const isMigrated = this.#migrated.has(actor);
      const delays = isRunning(actor) ? this.#adaptDelays(actor, found) : found.delays;
      const stored = { ...found, delays };
      if (!isMigrated && !needsUpdate(machineSnapshotOf(actor), stored)) continue;
      const hasDeferred = tree.timers.some((it) => it.source === actor && it.id === DEFERRED.id);
      const isSame = !isMigrated && hasSameDelays(machineSnapshotOf(actor), stored);
      if (hasDeferred && isSame) continue;
      const send = (event: AnyEventObject): void => this.#defer(actor, event);
      tree.isUpgraded = true;
      tree.completeUpgrade ??= () => this.#guarded(actor, stored.value, complete);
      const update = (): void => {
        if (!isRunning(actor)) return;
        this.#updateInvokes(actor, stored);
        this.#updateTimers(actor, stored);
        sendDoneEvents(actor, stored, send);
        if (!hasDeferred && hasUnguardedAlways(machineSnapshotOf(actor))) send(EVALUATE);
      };
      this.#guarded(actor, stored.value, () => tree.step(update));
    }
    if (tree.isFinished) {
      tree.timers = [];
      for (const actor of tree.actors.values()) actor._processingStatus = STOPPED;
    }
    // A deferred transition may stop an actor whose logic no longer exists.
    const lost = [...tree.actors.values()].filter((it) => this.#isLost(it));
    if (lost.length > 0) tree.completeUpgrade?.();
    for (const actor of lost) {
      if (tree.plainActions === 0 && !this.#isLost(actor)) continue;
      const problem = `the logic '${actor.src}' of its actor '${actor.id}' no longer exists`;
      const advice = "list the logic under that name in the option 'actors'";
      throw this.#refusal(tree.root, tree.snapshot.value, problem, advice);
    }
  }

  /** Forgets each history whose states can no longer be active together. */
  #withPossibleHistories(machine: AnyStateMachine, stored: MachineState): MachineState {
    if (stored.history.length === 0) return stored;
    const history = withoutOverlaps(stored.history, machine);
    if (history.length === stored.history.length || this.#isOwnOverlap(machine)) return stored;
    return { ...stored, history };
  }

  /** Whether XState, and not an edit, may have put exclusive states into the record. */
  #isOwnOverlap(machine: AnyStateMachine): boolean {
    const { id, earlierId } = shapeOf(this.#tree.options.definition);
    const stamps = [undefined, stampOf(id), stampOf(earlierId)];
    return stamps.includes(this.#stamp) && mayOverlap(machine);
  }

  /** Versions are compared only for `migrate`, but a rollback must not misread a context. */
  #refuseRolledBackVersion(actor: Actor, machine: AnyStateMachine, stored: MachineState): void {
    const { definition, rolledBack } = this.#tree.options;
    if (definition.migrate) return;
    if (!rolledBack?.()?.hasMigratedTo(machine, stored.version, this.#stamp)) return;
    const problem = `it has the version ${stored.version} of a deploy that was rolled back`;
    throw this.#refusal(actor, stored.value, problem, undefined, 'deploy that version again');
  }

  /** A running actor must not continue with the logic of its sibling, unless `migrate` agrees. */
  #moveOf(actor: Actor, snapshot: AnyMachineSnapshot, stored: MachineState): string | undefined {
    if (stored.invokes.length + this.doubtfulSpawns.size === 0) return undefined;
    const { invokes } = declarationsOf(snapshot._nodes);
    const moved = stored.invokes.find((it) => mayHaveMoved(it, stored.invokes, invokes));
    const spawned = [...this.doubtfulSpawns].find((it) => it._parent === actor);
    const id = moved?.[0] ?? spawned?.id;
    if (id === undefined) return undefined;
    const what = moved?.[2] === NAMED ? 'input' : 'inline logic';
    return `the change is ambiguous, because the ${what} of '${id}' may have moved`;
  }

  /** Returns the stored delays under their present names. */
  #adaptDelays(actor: Actor, stored: MachineState): readonly string[] {
    if (!hasSameHashes(machineSnapshotOf(actor), stored)) this.#tree.hasEditedDelays = true;
    const isMigrated = this.#migrated.has(actor);
    const { delays, doubts } = adaptDelays(this.#tree, actor, stored, { isMigrated });
    const [doubt] = doubts;
    if (doubt === undefined) return delays;
    const [delay, old] = doubt;
    const problem =
      `it is ambiguous whether the timer '${delay.type}' has fired, because it may or may not ` +
      `continue the ${old.status === 'pending' ? 'pending' : 'fired'} old timer '${old.type}'`;
    throw this.#refusal(actor, stored.value, problem, NAME_TIMERS);
  }

  #isLost(actor: Actor | undefined): boolean {
    return actor !== undefined && isRunning(actor) && this.#isMissing(actor);
  }

  #problemOf(
    actor: Actor,
    snapshot: AnyMachineSnapshot | undefined,
    stored: MachineState,
  ): string | undefined {
    if (snapshot === undefined) return 'the machine no longer has this state';
    if (!isRunning(actor)) return undefined;
    if (snapshot.status === 'done') return 'this state is now final';
    const hasOverlap = hasExclusiveStates(snapshot.machine.root, stored.value);
    if (hasOverlap && !this.#isOwnOverlap(snapshot.machine)) {
      return 'these states can no longer be active together';
    }
    const forgotten = stored.history.find(([id]) => !(id in snapshot.historyValue));
    if (forgotten !== undefined && nodesOf(snapshot.machine).has(forgotten[0])) {
      return `the history state '${forgotten[0]}' refers to a state that no longer exists`;
    }
    const { invokes, completed } = declarationsOf(snapshot._nodes);
    const done = completed.find((it) => !stored.completed.includes(it));
    if (done !== undefined) return `the state '${done}' is now complete, but its onDone never ran`;
    const removed = stored.invokes.find((it) => {
      return !includes(invokes, it) || this.#isLost(stored.children[it[0]]);
    });
    if (removed !== undefined) return `the invoked actor '${removed[1]}' was removed or replaced`;
    const added = invokes.find((it) => !includes(stored.invokes, it));
    return added && `the state now invokes '${added[1]}', which was never started`;
  }

  #updateInvokes(actor: Actor, stored: MachineState): void {
    const { _nodes: nodes } = machineSnapshotOf(actor);
    const { invokes } = declarationsOf(nodes);
    const children = childrenOf(actor);
    const kept = stored.invokes.filter((it) => {
      return includes(invokes, it) && !this.#isLost(children[it[0]]);
    });
    const unused = new Set<Actor>();
    for (const [id] of stored.invokes.filter((it) => !kept.includes(it))) {
      if (children[id] !== undefined) unused.add(children[id]);
      delete children[id];
    }
    const added = nodes
      .flatMap((node: AnyStateNode) => node.invoke)
      .filter((it) => !includes(kept, [it.id, String(it.src)]))
      .filter((it) => !this.#carryOver(actor, it, unused));
    for (const other of this.#tree.actors.values()) {
      if (ancestorsOf(other).some((it) => unused.has(it))) other._stop();
    }
    for (const definition of added) {
      const { id } = definition;
      delete children[id];
      if (kindOf(logicOf(actor, definition)) !== 'machine') startChild(actor, id);
      else this.#defer(actor, { type: START_CHILD, id });
    }
  }

  /** Continues a renamed actor. A job keeps its input and its idempotency key. */
  #carryOver(parent: Actor, definition: InvokeDefinition, unused: Set<Actor>): boolean {
    const { id, src } = definition;
    const old = predecessorOf(parent, definition, [...unused]);
    if (old === undefined) return false;
    const logic = logicOf(parent, definition);
    const wasJob = old.jobLogic !== undefined || this.missingJobs.has(old);
    if (wasJob && kindOf(logic) === 'job') this.#tree.makeJob(old, logic);
    else if (old.logic !== logic) return false;
    Object.assign(old, { id, src });
    childrenOf(parent)[id] = old;
    return unused.delete(old);
  }

  #defer(source: Actor, event: AnyEventObject): void {
    const tree = this.#tree;
    tree.timers.push({ ...DEFERRED, number: tree.nextNumber++, source, target: source, event });
  }

  /** A changed delay counts from the start of the timer that it replaces. */
  #updateTimers(source: Actor, stored: MachineState): void {
    const tree = this.#tree;
    const { _nodes: nodes, machine } = machineSnapshotOf(source);
    const { delays } = declarationsOf(nodes);
    const removed = tree.timers.filter(({ source: owner, id = '' }) => {
      return owner === source && stored.delays.includes(id) && !delays.includes(id);
    });
    tree.timers = tree.timers.filter((it) => !removed.includes(it));
    for (const node of nodes as readonly AnyStateNode[]) {
      for (const [id, delay] of new Map(node.after.map((it) => [it.eventType, it.delay]))) {
        if (stored.delays.includes(id)) continue;
        const old = replacedTimerOf(removed, nodes, node, { delay, value: stored.value });
        const given = typeof delay === 'string' ? machine.implementations.delays[delay] : delay;
        const delayMicros = old?.id?.startsWith(`xstate.after.${delay}.`)
          ? old.delayMicros
          : microsOf(
              typeof given === 'function' ? given(argumentsOf(source), undefined) : Number(given),
            );
        const timer = { source, target: source, event: { type: id }, id, delayMicros };
        tree.timers.push({ ...timer, number: tree.nextNumber++, startMicros: old?.startMicros });
      }
    }
  }

  #guarded<T>(actor: Actor, value: StateValue, run: () => T): T {
    try {
      return run();
    } catch (cause) {
      const problem = `the migration failed: ${messageOf(cause)}`;
      throw Object.assign(this.#refusal(actor, value, problem), { cause });
    }
  }

  #refusal(
    actor: Actor,
    value: StateValue,
    problem: string,
    advice = "convert it with the option 'migrate'",
    undo = 'deploy the previous machine',
  ): ConclaveError {
    const child = actor._parent === undefined ? '' : ` (child '${pathOf(actor).join('/')}')`;
    const what = `${this.#tree.options.key}${child} in state '${leavesOf(value).join(', ')}'`;
    const remedy = `The record is kept: ${undo}, or ${advice}`;
    return new ConclaveError('INCOMPATIBLE', `cannot load ${what}: ${problem}. ${remedy}`);
  }
}

/** The actor that an `invoke` continues. Throws if there are several candidates. */
function predecessorOf(
  parent: Actor,
  { id, src }: InvokeDefinition,
  unused: readonly Actor[],
): Actor | undefined {
  const { invokes } = declarationsOf(machineSnapshotOf(parent)._nodes);
  // An id that XState derives from a position is weaker evidence than the name of the logic. The
  // name of inline logic is itself a position, so its id counts even if it looks like `1.paying`.
  const isWeakId = (it: { readonly id: string; readonly src: unknown }): boolean =>
    /^\d+\./.test(it.id) && !String(it.src).startsWith('xstate.invoke.');
  const followsId = (it: Actor): boolean =>
    invokes.some(([other]) => other === it.id) &&
    !(isWeakId(it) && invokes.some(([, other]) => other === it.src));
  const sameId = unused.find((it) => it.id === id && followsId(it));
  const sameLogic = unused.filter((it) => it.src === src && !followsId(it));
  if (sameId !== undefined && !isWeakId({ id, src })) return sameId;
  if (sameLogic.length <= 1) return sameLogic[0] ?? sameId;
  throw new Error(`it is ambiguous which '${src}' becomes '${id}'; keep the ids of the invokes`);
}

/** The timer of the same state, or else a timer with the same delay that has moved to the state. */
function replacedTimerOf(
  removed: readonly Timer[],
  active: readonly AnyStateNode[],
  node: AnyStateNode,
  { delay, value }: { readonly delay: unknown; readonly value: StateValue },
): Timer | undefined {
  const belongsTo = ({ id }: AnyStateNode, timer: Timer) => timer.id?.endsWith(`.${id}`);
  const own = removed.find((it) => belongsTo(node, it));
  if (own !== undefined) return own;
  const isWithin = (inner: readonly string[], outer: readonly string[]): boolean =>
    outer.every((name, at) => name === inner[at]);
  const isNew = !leavesOf(value).some((it) => isWithin(it.split('.'), node.path));
  // A timer never moves to another region, or to a state that may be younger than the timer.
  const mayMove = (timer: Timer): boolean => {
    const from = active.find((it) => belongsTo(it, timer));
    if (from === undefined) return isNew || node.path.length === 0 || isInFormerChild(timer);
    return isWithin(from.path, node.path) || (isNew && isWithin(node.path, from.path));
  };
  const isInFormerChild = ({ id = '' }: Timer): boolean => id.includes(`.${node.id}.`);
  const [first, ...others] = removed
    .filter((it) => it.id?.startsWith(`xstate.after.${delay}.`))
    .filter(mayMove);
  if (others.every((it) => it.startMicros === first?.startMicros)) return first;
  throw new Error(`it is ambiguous which timer '${node.id}' continues; keep the states' ids`);
}

function hasSameDelays(snapshot: AnyMachineSnapshot, stored: MachineState): boolean {
  const { delays } = declarationsOf(snapshot._nodes);
  return delays.length === stored.delays.length && delays.every((it) => stored.delays.includes(it));
}

/** Whether the record has each delay with its present hashes, as far as it has hashes. */
function hasSameHashes({ _nodes: nodes }: AnyMachineSnapshot, stored: MachineState): boolean {
  return delaysOf(nodes).every(({ type, digest, detail }) => {
    const at = stored.delays.indexOf(type);
    const { delayDigests: digests, delayDetails: details } = stored;
    return at >= 0 && (digests?.[at] ?? digest) === digest && (details?.[at] ?? detail) === detail;
  });
}

function needsUpdate(snapshot: AnyMachineSnapshot, stored: MachineState): boolean {
  return !hasSameDelays(snapshot, stored) || snapshot._nodes.some(isTransient);
}

/** Raises the done event of each state that the migration has completed, innermost first. */
function sendDoneEvents(
  actor: Actor,
  stored: MachineState,
  send: (event: AnyEventObject) => void,
): void {
  const nodes: readonly AnyStateNode[] = machineSnapshotOf(actor)._nodes;
  for (const node of completedOf(nodes).sort((a, b) => b.path.length - a.path.length)) {
    if (stored.completed.includes(node.path.join('.'))) continue;
    const last = node.type === 'compound' ? nodes.find((it) => it.parent === node) : undefined;
    const given: unknown = last?.output;
    const output = typeof given === 'function' ? given(argumentsOf(actor)) : given;
    send({ type: doneEventType(node), output });
  }
}

function hasUnguardedAlways({ _nodes: nodes }: AnyMachineSnapshot): boolean {
  return nodes.some((node: AnyStateNode) => node.always?.some((it) => !it.guard && it.target));
}

function includes(invokes: readonly Invoke[], [id, src]: Invoke): boolean {
  return invokes.some((it) => it[0] === id && it[1] === src);
}

/** The actor and its ancestors, starting with the root. */
function ancestorsOf(actor: Actor | undefined): readonly Actor[] {
  return actor === undefined ? [] : [...ancestorsOf(actor._parent), actor];
}

function pathOf(actor: Actor): readonly string[] {
  return ancestorsOf(actor)
    .slice(1)
    .map(({ id }) => id);
}
