/**
 * Decides which thread runs each replica of a sharded store. A fixed number of threads hosts all
 * replicas of this process, so that a group costs no heap, compiler or timer of its own.
 */
import { availableParallelism } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import type { GroupId } from '../../../machines/shards/configuration.js';
import { CONTROLLER_GROUP } from '../../../machines/topology/layout.js';
import type { SharedThreadOptions, ThreadOptions } from '../../runtime/host/system-options.js';
import { isBuiltIn } from '../../runtime/platform/bundle.js';
import { usage } from '../../runtime/support/errors.js';
import { machineBytes } from '../replicas/memory-space.js';
import type { Content } from '../replicas/options.js';

/** The other half of the cores is left for sockets, syncs, garbage collection and the kernel. */
const CORES_PER_THREAD = 2;
const DEFAULT_THREADS_MAX = 8;
const THREADS_MAX = 256;
/**
 * Limits the young generation. Most allocations are short-lived, and the Redis server's keys are
 * off the heap. V8's default would cost 48 MB per thread for little gain.
 */
const LIMITS = { maxYoungGenerationSizeMb: 12 } as const;
/**
 * The young generation of a thread that also serves sockets. Each request in flight holds about
 * 3 KB. With hundreds of connections, a small young generation fills before their replies are sent,
 * so V8 copies and promotes nearly every request. V8 grows it to this size only under load.
 */
const SOCKET_LIMITS = { maxYoungGenerationSizeMb: 48 } as const;

interface ReplicaThreadsOptions {
  readonly threads?: number | undefined;
  /** Set on a cluster's server. */
  readonly member?: object | undefined;
}

export class ReplicaThreads {
  readonly count: number;
  /** The thread for the sockets of a cluster's server, if they join its replicas. */
  readonly forSockets: SharedThreadOptions | undefined;
  /** A user's state machine may leak, block or exit, so each of its replicas has a thread. */
  readonly #isShared: boolean;
  readonly #limits: SharedThreadOptions['limits'];
  readonly #placed = new Map<string, { readonly gid: GroupId; readonly index: number }>();

  /** Throws `USAGE`. */
  constructor(content: Content, { threads, member }: ReplicaThreadsOptions) {
    const isValid = (it: number) => Number.isInteger(it) && it >= 1 && it <= THREADS_MAX;
    if (threads !== undefined && !isValid(threads)) {
      throw usage(`threads must be an integer from 1 to ${THREADS_MAX}, not ${threads}`);
    }
    const byCores = Math.max(1, Math.floor(availableParallelism() / CORES_PER_THREAD));
    this.count = threads ?? Math.min(byCores, DEFAULT_THREADS_MAX);
    this.#isShared = content.code === undefined && isBuiltIn(content.module);
    const hasSockets = member !== undefined && this.#isShared && this.count === 1;
    this.#limits = { ...sharedLimits(), ...(hasSockets && SOCKET_LIMITS) };
    this.forSockets = hasSockets ? { index: 0, limits: this.#limits } : undefined;
  }

  /**
   * Picks the thread with the fewest groups. Replicas of one group never share a thread, even if
   * that takes more threads than were asked for.
   */
  place(node: string, gid: GroupId): ThreadOptions {
    if (!this.#isShared) return { limits: LIMITS };
    // A restarted replica stays on its thread, whose journal may hold its latest writes.
    const earlier = this.#placed.get(node);
    if (earlier) return { sharedThread: { index: earlier.index, limits: this.#limits } };
    const placed = [...this.#placed.values()];
    const taken = placed.filter((it) => it.gid === gid).map((it) => it.index);
    const all = Array.from({ length: Math.max(this.count, taken.length + 1) }, (_, at) => at);
    const load = (index: number): number =>
      placed.reduce((sum, it) => sum + (it.index === index ? weightOf(it.gid) : 0), 0);
    const [index = 0] = all.filter((it) => !taken.includes(it)).sort((a, b) => load(a) - load(b));
    this.#placed.set(node, { gid, index });
    return { sharedThread: { index, limits: this.#limits } };
  }

  remove(node: string): void {
    this.#placed.delete(node);
  }
}

/** The controller is nearly idle, so it only breaks ties. */
function weightOf(gid: GroupId): number {
  return gid === CONTROLLER_GROUP ? 0.5 : 1;
}

/** The heap holds the data of many groups, so V8's default limit for one thread is too low. */
function sharedLimits(): SharedThreadOptions['limits'] {
  const heapBytes = Math.max(getHeapStatistics().heap_size_limit, machineBytes());
  return { ...LIMITS, maxOldGenerationSizeMb: Math.floor(heapBytes / 2 ** 20) };
}
