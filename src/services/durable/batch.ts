/**
 * Runs the steps of one commit: the timers that are due, the inbox, and then the queued calls. A
 * step that fails is rolled back alone. Nothing here has a side effect, so a batch that loses a
 * conflict can run again on the newer record.
 */
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import type { View } from '../../../actors/durable/protocol.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import type { Effect, Signal } from './definition.js';
import { ActorTree, deadlineOf, type TreeOptions } from './xstate/actor-tree.js';
import { loadTree, saveTree } from './xstate/record.js';

export type Request =
  | { readonly type: 'create'; readonly input: unknown }
  | { readonly type: 'send'; readonly event: AnyEventObject; readonly idempotencyKey?: string }
  | { readonly type: 'signal'; readonly signal: Signal }
  /** `endsBatch` makes the result available before any later step is published. */
  | { readonly type: 'read'; readonly endsBatch?: boolean }
  | { readonly type: 'delete' };

/** The snapshot after a request. It is undefined after a delete, or a signal that was ignored. */
export type Result = AnyMachineSnapshot | undefined | ConclaveError;

export interface BatchOptions extends TreeOptions {
  readonly maxRecordBytes: number;
  newIncarnation(): string;
}

/** A batch takes no further step once its messages and events have this size. */
const BATCH_OUTPUT_BYTES = 1024 * 1024;
const CREATION = 'its creation';

export class Batch {
  /** The instance after the batch. Undefined if it does not exist, or must be loaded again. */
  tree: ActorTree | undefined;
  /** The record to commit: empty for a delete, and undefined if nothing has changed. */
  record: string | undefined;
  /** The results of the first requests. The remaining requests need another batch. */
  readonly results: Result[] = [];
  /** The snapshot after each step, for subscribers. */
  readonly snapshots: AnyMachineSnapshot[] = [];
  readonly effects: Effect[] = [];
  /** The encoded form of the effects of type `event`. */
  readonly events: string[] = [];
  readonly idempotencyKeys: string[] = [];
  /** The failures of timers and messages, which have no caller. */
  readonly errors: ConclaveError[] = [];
  /** The number of messages taken from the inbox. */
  consumed = 0;
  /** The jobs with this number or a higher one were started by this batch. */
  firstNewNumber = 0;
  /** The earliest deadline of the stored timers that the view does not show as due. */
  nextTimerMicros = Infinity;
  readonly #options: BatchOptions;
  readonly #view: View;
  /** Whether the record is saved after every step, which a rollback needs. */
  readonly #savesEachStep: boolean;
  #outputBytes = 0;

  /** `tree` is the cached form of the view's record, if there is one. The batch changes it. */
  static run(
    options: BatchOptions,
    view: View,
    tree: ActorTree | undefined,
    requests: readonly Request[],
  ): Batch {
    // Steps rarely fail, so first try to save the record only once.
    if (requests.length + view.inbox.length > 1) {
      try {
        return new Batch(options, view, tree, false).#run(requests);
      } catch {
        return new Batch(options, view, undefined, true).#run(requests);
      }
    }
    return new Batch(options, view, tree, true).#run(requests);
  }

  private constructor(
    options: BatchOptions,
    view: View,
    tree: ActorTree | undefined,
    savesEachStep: boolean,
  ) {
    this.#options = options;
    this.#view = view;
    this.tree = tree;
    this.#savesEachStep = savesEachStep;
  }

  #run(requests: readonly Request[]): this {
    // A delete has a batch of its own. It must work even if the record cannot be loaded.
    if (requests[0]?.type === 'delete') {
      this.tree = undefined;
      if (this.#view.record !== '') this.record = '';
      this.results.push(this.record === '' ? undefined : notFound(this.#options.key));
      return this;
    }
    const refusal = this.#catchUp();
    if (refusal !== undefined && requests.length === 0) this.errors.push(refusal);
    for (const request of requests) {
      if (request.type === 'delete' || this.#isFull) break;
      this.results.push(refusal ?? this.#handle(request));
      if (request.type === 'read' && request.endsBatch) break;
    }
    if (this.snapshots.length === 0) return this;
    if (this.#savesEachStep) this.#load();
    else this.record = this.#save(this.tree as ActorTree);
    return this;
  }

  get #isFull(): boolean {
    return this.#outputBytes >= BATCH_OUTPUT_BYTES;
  }

  /** Loads the instance and runs its overdue work. Returns an error if it cannot be loaded. */
  #catchUp(): ConclaveError | undefined {
    let tree: ActorTree | undefined;
    try {
      tree = this.#load();
    } catch (error) {
      return loadFailure(this.#options.key, error);
    }
    if (tree === undefined) return undefined;
    this.firstNewNumber = tree.nextNumber;
    for (const timer of tree.timers) {
      const deadline = deadlineOf(timer);
      if (deadline <= this.#view.nowMicros) continue;
      this.nextTimerMicros = Math.min(this.nextTimerMicros, deadline);
    }
    const refusal = tree.isUpgraded ? this.#step('its migration', () => {}) : undefined;
    if (refusal !== undefined) return refusal;
    for (const timer of tree.dueTimers(this.#view.nowMicros)) {
      if (this.#isFull) break;
      const error = this.#step('a timer', (it) => it.fire(timer));
      if (error !== undefined) this.errors.push(error);
    }
    for (const body of this.#view.inbox) {
      if (this.#isFull) break;
      const error = this.#step('a message from another instance', (it) => it.receive(body));
      if (error !== undefined) {
        // Later messages wait, so that they stay in order.
        this.errors.push(error);
        break;
      }
      this.consumed++;
    }
    return undefined;
  }

  #handle(request: Exclude<Request, { type: 'delete' }>): Result {
    const tree = this.#load();
    let error: ConclaveError | undefined;
    if (tree === undefined) {
      if (request.type === 'signal') return undefined;
      if (request.type !== 'create') return notFound(this.#options.key);
      this.tree = new ActorTree(this.#options, this.#options.newIncarnation());
      error = this.#step(CREATION, (it) => it.start(request.input));
    } else if (request.type === 'signal') {
      error = this.#step('an event from an actor', (it) => it.signal(request.signal));
    } else if (request.type === 'send' && !this.#isDuplicate(request.idempotencyKey)) {
      const { event, idempotencyKey } = request;
      error = this.#step(`the event '${event.type}'`, (it) => it.send(event));
      if (!error && idempotencyKey !== undefined) this.idempotencyKeys.push(idempotencyKey);
    }
    return error ?? this.tree?.snapshot;
  }

  #isDuplicate(key: string | undefined): boolean {
    if (key === undefined) return false;
    return this.#view.idempotencyKeys.includes(key) || this.idempotencyKeys.includes(key);
  }

  /** Returns the tree. After a failed step, it restores the tree from the last saved record. */
  #load(): ActorTree | undefined {
    const { record, committedMicros } = this.#view;
    if (this.record !== undefined) this.tree ??= loadTree(this.#options, this.record, undefined);
    else if (record !== '') this.tree ??= loadTree(this.#options, record, committedMicros);
    return this.tree;
  }

  #step(what: string, run: (tree: ActorTree) => void): ConclaveError | undefined {
    const tree = this.#load() as ActorTree;
    const wasActive = what === CREATION || !tree.isFinished;
    try {
      run(tree);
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
      if (this.#savesEachStep) this.record = this.#save(tree);
      this.#outputBytes += bytes;
      for (const effect of effects) this.effects.push(effect);
      for (const event of events) this.events.push(event);
      this.snapshots.push(tree.snapshot);
      if (wasActive && tree.snapshot.status === 'error') {
        this.errors.push(unhandledFailure(this.#options.key, tree.snapshot));
      }
      return undefined;
    } catch (cause) {
      if (!this.#savesEachStep) throw cause;
      this.tree = undefined;
      const code = cause instanceof TooLarge ? 'LIMIT' : 'STEP_FAILED';
      const { key } = this.#options;
      const message =
        what === CREATION
          ? `${key} was not created, because its machine failed to start with this input`
          : `${key} failed to handle ${what}, and is unchanged`;
      return new ConclaveError(code, `${message}: ${messageOf(cause)}`, { cause });
    }
  }

  #save(tree: ActorTree): string {
    const record = saveTree(tree);
    this.#checkSize('its state', record.length);
    return record;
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

function unhandledFailure(key: string, { value, error: cause }: AnyMachineSnapshot): ConclaveError {
  const where = `in state ${typeof value === 'string' ? `'${value}'` : JSON.stringify(value)}`;
  const problem = `${key} has failed ${where}, because an actor threw: ${messageOf(cause)}`;
  const advice = "add an 'onError' transition to the actor's 'invoke' to handle such errors";
  return new ConclaveError('INSTANCE_FAILED', `${problem}; ${advice}`, { cause });
}

export function notFound(key: string): ConclaveError {
  return new ConclaveError('NOT_FOUND', `the instance ${key} does not exist; create it first`);
}

export function loadFailure(key: string, cause: unknown): ConclaveError {
  if (cause instanceof ConclaveError) return cause;
  return new ConclaveError('INCOMPATIBLE', `cannot load ${key}: ${messageOf(cause)}`, { cause });
}
