/**
 * Checks the samples of this server's replicas on a separate copy of the user's module, and tells
 * the replicas whether they may write snapshots. See `CheckedGate` for their side.
 *
 * One pass with a state other than the initial one allows all later snapshots of plain data. Code
 * that has failed may lose only some states, so each of its snapshots needs a pass of its own.
 */
import { createHash } from 'node:crypto';
import type { MessagePort } from 'node:worker_threads';
import { ConclaveError, hasCode } from '../../runtime/support/errors.js';
import { performance, setImmediate, sleep } from '../../runtime/support/timers.js';
import type { Replicas } from '../../store/replicas/replicas.js';
import { SELF_CHECK, SNAPSHOT_GATE } from '../../store/replicas/thread/replica-node.js';
import type { CopyThread } from './copy-thread.js';
import { isInitial, MAY_BE_STUB, mayBeStub, type Sample } from './snapshot-check.js';
import type { CheckRequest, Verdict } from './snapshot-gate.js';

export const SNAPSHOT_ADVICE =
  'Make snapshot() return the whole state as data, and make restore() rebuild the state from it, ' +
  'including class instances';
export const SNAPSHOT_WARNING = { type: 'ConclaveWarning', code: 'CONCLAVE_SNAPSHOT' };

/** The backoff after a failure is this multiple of the check's duration, and at least a second. */
const BACKOFF_FACTOR = 20;
const BACKOFF_MS = 1000;

/** @internal */
export class SnapshotChecker {
  readonly #replicas: Replicas;
  readonly #copy: CopyThread;
  /** The source of the warning. */
  readonly #actor: string;
  readonly #ports = new Map<string, MessagePort>();
  /** A state other than the initial one has passed. */
  #hasPassed = false;
  #hasFailed = false;
  #hasWarned = false;
  /** The hash of the last sample that has passed. `close()` gets that state from each replica. */
  #passedHash: string | undefined;

  constructor(replicas: Replicas, copy: CopyThread, actor: string) {
    this.#replicas = replicas;
    this.#copy = copy;
    this.#actor = actor;
    replicas.events.on('actor', (event) => {
      // The system switches to the new incarnation only after this handler returns.
      if (event.type === 'spawned') setImmediate(() => this.#connect(event.actor));
    });
    for (const node of replicas.layout.nodes) this.#connect(node);
  }

  /**
   * Checks the present state of a local replica. Resolves with the problem, or with null. With
   * `refusesStub`, the initial state fails too, unless another state has passed.
   */
  async problemOf(node: string, { refusesStub = false } = {}): Promise<string | null> {
    const sample = await new Promise<Sample>((resolve, reject) => {
      const port = this.#replicas.post(node, SELF_CHECK);
      port.once('message', resolve);
      port.once('close', () => {
        reject(new ConclaveError('ACTOR_FAILED', `replica '${node}' stopped during the snapshot`));
      });
    });
    if (refusesStub && !this.#hasPassed && mayBeStub(sample)) return MAY_BE_STUB;
    const problem = await this.#check(sample);
    // This also ends the backoff of a replica that waits after an earlier failure.
    if (problem === null && !this.#isTrusted) this.#send('unchecked');
    return problem;
  }

  get #isTrusted(): boolean {
    return this.#hasPassed && !this.#hasFailed;
  }

  #connect(node: string): void {
    const { groups, isHere } = this.#replicas.layout;
    if (!isHere(node) || !groups.some(({ nodes }) => nodes.includes(node))) return;
    try {
      const port = this.#replicas.post(node, SNAPSHOT_GATE);
      this.#ports.set(node, port);
      port.on('message', (request: CheckRequest) => void this.#answer(port, request));
      port.unref();
      if (this.#isTrusted) port.postMessage('passed' satisfies Verdict);
    } catch (error) {
      // The replica is connected once it has been spawned.
      if (!hasCode(error, 'NO_SUCH_ACTOR') && !hasCode(error, 'CLOSED')) throw error;
    }
  }

  /** Handles the sample of a replica whose snapshot is due. */
  async #answer(port: MessagePort, { number, sample }: CheckRequest): Promise<void> {
    const reply = (verdict: Verdict): void => port.postMessage(verdict);
    const startMs = performance.now();
    const problem = await this.#check(sample);
    if (problem === null) return reply({ passedSample: number });
    this.#warn(problem);
    const backoffMs = Math.max(BACKOFF_MS, BACKOFF_FACTOR * (performance.now() - startMs));
    await sleep(backoffMs, { ref: false });
    reply('unchecked');
  }

  async #check(sample: Sample): Promise<string | null> {
    const hash =
      'bytes' in sample
        ? createHash('sha256')
            .update(sample.bytes)
            .update(String([...sample.kinds]))
            .digest('hex')
        : '';
    const problem = hash === this.#passedHash ? null : await this.#copy.problemOf(sample);
    if (problem === null) this.#passedHash = hash;
    const wasTrusted = this.#isTrusted;
    if (problem !== null) this.#hasFailed = true;
    else if (!isInitial(sample)) {
      this.#hasPassed = true;
      this.#hasWarned = false;
    }
    if (this.#isTrusted !== wasTrusted) this.#send(wasTrusted ? 'unchecked' : 'passed');
    return problem;
  }

  #send(verdict: Verdict): void {
    for (const port of this.#ports.values()) port.postMessage(verdict);
  }

  #warn(problem: string): void {
    if (this.#hasWarned || this.#copy.isClosed) return;
    this.#hasWarned = true;
    const what = 'the replicas keep their logs instead of writing a snapshot';
    const next = 'The logs grow until a later check passes.';
    const message = `${what}: ${problem}. ${next} ${SNAPSHOT_ADVICE}.`;
    // The user's data is at stake, so this warning does not depend on a listener.
    process.emitWarning(message, SNAPSHOT_WARNING);
    // The problem may quote an exception of the user's code, so the log omits it.
    const logged = { message: `${what}; onEvent has the reason. ${next}` };
    this.#replicas.warn(this.#actor, message, 'warn', logged);
  }
}
