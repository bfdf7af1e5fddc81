/** A replica of a user's state machine, which is imported in the replica's thread. */

import { getHeapStatistics } from 'node:v8';
import { CLUSTER_VERSION, type ClusterVersionSource } from '../../../actors/cluster-version.js';
import type { ApplyContext, MemoryUse, ReadContext } from '../../../actors/rsm/state-machine.js';
import { RESULT_BYTES_MAX } from '../../../actors/rsm/wire.js';
import { wrapGlobals } from '../../runtime/globals/sources.js';
import type { ActorBinding, ThreadContext } from '../../runtime/host/binding.js';
import { collectGarbage } from '../../runtime/platform/collect-garbage.js';
import { performance } from '../../runtime/support/timers.js';
import { contentReplica } from '../../store/replicas/thread/content-replica.js';
import { heapLimitBytes, oldBytes } from '../../store/replicas/thread/memory-gauge.js';
import type { SnapshotChecks } from '../../store/replicas/thread/replica-node.js';
import { CODE_TAG_BYTES, codeTagOf, hasCodeTag } from './code-name.js';
import { type LoadedCode, loadUnchanged } from './load-machine.js';
import { encodeFailure, type UserStateMachine } from './plain-machine.js';
import { SeededMachine } from './seeded-machine.js';
import { initialOf, mayBeStub, RestoreCheck, type Sample, sampleOf } from './snapshot-check.js';
import { CheckedGate } from './snapshot-gate.js';

export interface UserReplicaInput {
  readonly stateMachine: LoadedCode;
  /** The state is measured once the thread uses this much memory. */
  readonly measureFromBytes: number;
  /** The store has no memory limit, so the state is never measured. */
  readonly isUnlimited?: boolean;
  /** See `Topology.code`. */
  readonly code?: string;
}

/** The pause after a measurement, as a multiple of its duration. Measuring takes 2% of the time. */
const PAUSE_FACTOR = 50;

/** The `BindingFactory` of such a replica. */
export async function actor(given: unknown): Promise<ActorBinding> {
  const input = given as UserReplicaInput;
  wrapGlobals();
  const create = await loadUnchanged(input.stateMachine);
  const own = create();
  const initial = initialOf(own);
  let thread: ThreadContext | undefined;
  const cluster = { clusterVersion: () => thread?.clusterVersion() ?? CLUSTER_VERSION };
  const machine = new UserMachine(own, input, cluster);
  const sample = (): Sample => sampleOf(own, { initial, hasApplied: machine.hasApplied }, cluster);
  const checks: SnapshotChecks = {
    gate: new CheckedGate({
      sample,
      encodePlain: () => machine.encodePlain(),
      prepare: (bytes) => (machine.prepared = bytes),
    }),
    sample,
    // The replica has taken its last turn, and cannot wait for the separate copy of the module.
    canSnapshotAtEnd: () => {
      const last = sample();
      return !mayBeStub(last) && new RestoreCheck(create, initial).problemOf(last) === null;
    },
  };
  // The state is the only shard of the only group. That shard never moves, and a snapshot replaces
  // the whole state, so the thread needs only one machine.
  const binding = contentReplica(() => machine, undefined, checks)(input);
  return {
    ...binding,
    ports: (context) => {
      thread = context.thread;
      return binding.ports?.(context) ?? {};
    },
  };
}

/** Adds the size of the state and, in a cluster, the detection of replays with other code. */
class UserMachine extends SeededMachine {
  /** Whether this incarnation has applied an operation. */
  hasApplied = false;
  /** The gate has encoded this snapshot, and the replica takes it in the same turn. */
  prepared: Uint8Array | undefined;
  readonly #measureFromBytes: number;
  readonly #codeTag: Uint8Array | undefined;
  #hasWarned = false;
  #sizeBytes = 0;
  #hasChanged = true;
  #measureAtMs = 0;

  constructor(
    machine: UserStateMachine,
    { code, ...input }: UserReplicaInput,
    cluster: ClusterVersionSource,
  ) {
    super(machine, cluster);
    this.#measureFromBytes = input.isUnlimited ? Number.POSITIVE_INFINITY : input.measureFromBytes;
    this.#codeTag = code === undefined ? undefined : codeTagOf(code);
  }

  override apply(command: Uint8Array, context: ApplyContext): Uint8Array {
    this.hasApplied = true;
    this.prepared = undefined;
    this.#hasChanged = true;
    if (this.#codeTag === undefined) return super.apply(command, context);
    if (!this.#hasWarned && !hasCodeTag(command, this.#codeTag)) {
      this.#hasWarned = true;
      const message =
        `this replica applies log entry ${context.index} with other code than the server that ` +
        'submitted it, so replicas may disagree. If other replicas applied it before the ' +
        'upgrade, replace this one with admin().addReplica() and admin().removeReplica()';
      process.emitWarning(message, { type: 'ConclaveWarning', code: 'CONCLAVE_REPLAY' });
    }
    return withinLimit(super.apply(command.subarray(CODE_TAG_BYTES), context), 'apply');
  }

  override read(query: Uint8Array, context: ReadContext): Uint8Array {
    const result = super.read(query, context);
    return this.#codeTag === undefined ? result : withinLimit(result, 'read');
  }

  /** See `GatedState.encodePlain`. */
  encodePlain(): Uint8Array | undefined {
    let isPlain = true;
    try {
      const bytes = super.snapshot(() => (isPlain = false));
      return isPlain ? bytes : undefined;
    } catch {
      // The gate takes a sample next, which reports the exception.
      return undefined;
    }
  }

  override snapshot(): Uint8Array {
    const { prepared } = this;
    this.prepared = undefined;
    return prepared ?? super.snapshot();
  }

  override restore(bytes: Uint8Array): void {
    this.#sizeBytes = bytes.length;
    this.prepared = undefined;
    super.restore(bytes);
  }

  /** The size of the state is that of its snapshot. */
  memoryUse(): MemoryUse {
    if (this.#measureFromBytes === Number.POSITIVE_INFINITY) return NOTHING;
    const startMs = performance.now();
    if (this.#hasChanged && startMs >= this.#measureAtMs) {
      this.#hasChanged = false;
      this.#measure();
      this.#measureAtMs = startMs + PAUSE_FACTOR * (performance.now() - startMs);
    }
    return { ...NOTHING, bufferBytes: this.#sizeBytes };
  }

  #measure(): void {
    // The live heap is known only after a full collection. A replica that refuses operations makes
    // too little garbage to cause one, and would never notice that the state has shrunk.
    if (2 * oldBytes() >= heapLimitBytes()) collectGarbage();
    const { used_heap_size, external_memory } = getHeapStatistics();
    try {
      const isSmall = used_heap_size + external_memory < this.#measureFromBytes;
      this.#sizeBytes = isSmall ? 0 : this.snapshot().length;
    } catch {
      // The size stays as it was. The next real snapshot reports the exception.
    }
  }
}

/** Replaces a result that could not be sent to another server with an error. */
function withinLimit(result: Uint8Array, method: 'apply' | 'read'): Uint8Array {
  if (result.length <= RESULT_BYTES_MAX) return result;
  const effect = method === 'apply' ? 'the operation was applied, but ' : '';
  const size = `${method}() returned ${result.length} bytes`;
  const limit = `a cluster allows ${RESULT_BYTES_MAX}: return the data in smaller parts`;
  return encodeFailure(`${effect}${size}, and ${limit}`);
}

const NOTHING: MemoryUse = { keys: 0, heapBytes: 0, bufferBytes: 0 };
