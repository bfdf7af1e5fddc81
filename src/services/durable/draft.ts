/** The uncommitted state of an instance, and the output of its steps. A failed step is undone. */
import type { AnyMachineSnapshot } from 'xstate';
import type { View } from '../../../actors/durable/protocol.js';
import { type ConclaveError, messageOf } from '../../runtime/support/errors.js';
import type { Effect } from './definition.js';
import { instanceError } from './instance-errors.js';
import { stateOf } from './progress.js';
import type { ActorTree, TreeOptions } from './xstate/actor-tree.js';
import { loadTree, saveTree } from './xstate/record.js';

export interface DraftOptions extends TreeOptions {
  readonly maxRecordBytes: number;
}

/**
 * How a step treats a plain action:
 * - `detect` throws `NEEDS_LOCK` without running the action.
 * - `run` runs it inside the step, as XState does. The host must hold the instance's lock.
 * - `postpone` runs it after the commit, because cluster version 2 cannot store a lock.
 */
export type ActionMode = 'detect' | 'run' | 'postpone';

export const NEEDS_LOCK = Symbol('a step has plain actions');
export const CREATION = 'its creation';
/** A draft takes no further step once its messages and events have this size. */
export const BATCH_BYTES = 1024 * 1024;

export interface StepFailure {
  readonly error: ConclaveError;
  readonly ranActions: boolean;
  /** The machine took the step, but the outcome cannot be stored. */
  readonly isUnstorable: boolean;
}

export class Draft {
  /** Undefined if the instance does not exist, or must be loaded again. */
  tree: ActorTree | undefined;
  /** The snapshot after each step, for subscribers. */
  readonly snapshots: AnyMachineSnapshot[] = [];
  readonly effects: Effect[] = [];
  /** The encoded form of the effects of type `event`. */
  readonly events: string[] = [];
  readonly mode: ActionMode;
  readonly #options: DraftOptions;
  readonly #view: View;
  /** A rollback needs the state after every step. Otherwise a failed step throws. */
  readonly #savesEachStep: boolean;
  #saved: string | undefined;
  #outputBytes = 0;

  /** `tree` is the cached form of the view's record, if there is one. The draft changes it. */
  constructor(
    options: DraftOptions,
    view: View,
    tree: ActorTree | undefined,
    mode: ActionMode,
    savesEachStep: boolean,
  ) {
    this.#options = options;
    this.#view = view;
    this.tree = tree;
    this.mode = mode;
    this.#savesEachStep = savesEachStep;
  }

  get isFull(): boolean {
    return this.#outputBytes >= BATCH_BYTES;
  }

  /** Returns the tree. After a failed step, it restores the tree from the last saved state. */
  load(): ActorTree | undefined {
    if (this.tree !== undefined) return this.tree;
    const state = this.#saved ?? stateOf(this.#view.record);
    const committedMicros = this.#saved === undefined ? this.#view.committedMicros : undefined;
    if (state !== '') this.tree = loadTree(this.#options, state, committedMicros);
    return this.tree;
  }

  /** The state to commit. Even without a step it is saved again, with its timers' start times. */
  save(): string {
    const tree = this.load();
    if (tree === undefined) return '';
    return this.#saved ?? (this.snapshots.length > 0 ? this.#checked(tree) : saveTree(tree));
  }

  step(what: string, run: (tree: ActorTree) => void): StepFailure | undefined {
    const tree = this.load() as ActorTree;
    const actionsBefore = tree.plainActions;
    let isUnstorable = false;
    try {
      tree.runsActions = this.mode === 'run';
      run(tree);
      if (this.mode === 'detect' && tree.plainActions > actionsBefore) throw NEEDS_LOCK;
      isUnstorable = true;
      this.#keep(tree);
      return undefined;
    } catch (cause) {
      // The step may have failed only because its actions did not run.
      const hasActions = tree.plainActions > actionsBefore;
      if (this.mode === 'detect' && hasActions) throw NEEDS_LOCK;
      if (!this.#savesEachStep) throw cause;
      this.tree = undefined;
      const code = cause instanceof TooLarge ? 'LIMIT' : 'STEP_FAILED';
      const { key } = this.#options;
      const message =
        what === CREATION
          ? `${key} was not created, because its machine failed to start with this input`
          : `${key} failed to handle ${what}, and is unchanged`;
      const error = instanceError(key, code, `${message}: ${messageOf(cause)}`, { cause });
      return { error, isUnstorable, ranActions: hasActions && this.mode === 'run' };
    }
  }

  /** Takes a step on a copy of the saved state, without its plain actions. */
  trial(what: string, run: (tree: ActorTree) => void): StepFailure | undefined {
    const { observers: _, ...options } = this.#options;
    const copy = new Draft(options, this.#view, undefined, 'postpone', true);
    copy.#saved = this.#saved;
    return copy.step(what, run);
  }

  #keep(tree: ActorTree): void {
    const effects = tree.takeEffects();
    const events: string[] = [];
    let bytes = 0;
    for (const effect of effects) {
      if (effect.type === 'message') bytes += effect.key.length + effect.body.length;
      if (effect.type !== 'event') continue;
      const encoded = tree.encodeEvent(effect);
      events.push(encoded);
      bytes += encoded.length;
    }
    this.#checkSize('the messages and events of one step', bytes);
    if (this.#savesEachStep) this.#saved = this.#checked(tree);
    this.#outputBytes += bytes;
    for (const effect of effects) this.effects.push(effect);
    for (const event of events) this.events.push(event);
    this.snapshots.push(tree.snapshot);
  }

  #checked(tree: ActorTree): string {
    const state = saveTree(tree);
    this.#checkSize('its state', state.length);
    return state;
  }

  #checkSize(what: string, bytes: number): void {
    const { maxRecordBytes } = this.#options;
    if (bytes <= maxRecordBytes) return;
    throw new TooLarge(
      `${what} would take ${bytes} bytes, and maxRecordBytes is ${maxRecordBytes}; ` +
        'keep large data outside the machine, or raise the limit',
    );
  }
}

class TooLarge extends RangeError {}
