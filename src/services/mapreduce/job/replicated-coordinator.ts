/**
 * Runs a job's coordinator as three replicas on separate threads, behind a proxy. The proxy is an
 * endpoint with the coordinator's name. It submits each message to the leader as a command and
 * forwards the replies, so workers and the client are unaware of the replication.
 *
 * The proxy has no durable state. It resubmits a command to the new leader after a failover, and
 * the caller retries a request that is lost entirely.
 */

import { join } from 'node:path';
import type { CoordinatorInput } from '../../../../actors/mapreduce/coordinator-actor.js';
import {
  decodeJobReplies,
  encodeJobCall,
  encodeJobSweep,
  type ReplicatedJobInput,
} from '../../../../actors/mapreduce/replicated-job.js';
import { sweepMicros } from '../../../../machines/mapreduce/job-state.js';
import type { Endpoint } from '../../../runtime/host/endpoint.js';
import type { SystemEvent } from '../../../runtime/host/system-options.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { clearInterval, setInterval, unixMs } from '../../../runtime/support/timers.js';
import type { BaseClient } from '../../../store/clients/base-client.js';
import { openStore, type Store } from '../../../store/store.js';

const CONTENT = { name: 'mapreduce', module: new URL('./coordinator-replica.js', import.meta.url) };
/** The timeout for a call. By then, the caller has already timed out and retried. */
const CALL_MILLIS_MAX = 5_000;
/**
 * The log size that triggers a snapshot. It is about ten times the size of the coordinator's state
 * for a job with a few hundred tasks.
 */
const MAX_RAFT_STATE = 8 * 1024 * 1024;

export class ReplicatedCoordinator {
  readonly #store: Store;
  readonly #client: BaseClient;
  readonly #proxy: Endpoint;
  readonly #sweeper: NodeJS.Timeout;
  #isSweeping = false;

  /**
   * `proxy` must not be used for anything else. The replicas keep their logs in the job's
   * directory, which is removed when the job ends. They only need to survive the death of a thread,
   * not of the process, so they do not fsync.
   */
  static async start(
    proxy: Endpoint,
    input: CoordinatorInput,
    onEvent: (event: SystemEvent) => void,
  ): Promise<ReplicatedCoordinator> {
    const dataDir = join(input.spec.directory, 'coordinator');
    const job: ReplicatedJobInput = { ...input, startedMicros: unixMs() * 1000 };
    const options = { dataDir, fsync: false, maxRaftState: MAX_RAFT_STATE, onEvent };
    // Queue the requests of workers that start before the replicas are ready.
    const early: Uint8Array[] = [];
    proxy.onMessage = (envelope) => early.push(encodeJobCall(envelope));
    const coordinator = await openStore({ ...CONTENT, input: { job } }, options, async (store) => {
      await store.started;
      return new ReplicatedCoordinator(proxy, store, input);
    });
    for (const call of early) void coordinator.#submit(call);
    return coordinator;
  }

  private constructor(proxy: Endpoint, store: Store, { spec }: CoordinatorInput) {
    this.#proxy = proxy;
    this.#store = store;
    this.#client = store.client().shard(0);
    proxy.onMessage = (envelope) => void this.#submit(encodeJobCall(envelope));
    this.#sweeper = setInterval(() => this.#sweep(), Math.ceil(sweepMicros(spec) / 1000));
  }

  /** Kills and restarts the leader's thread. Resolves with the leader's name. */
  async killLeader(): Promise<string> {
    const { replicas } = this.#store;
    const leader = await replicas.leader();
    await replicas.kill(leader);
    await replicas.restart(leader);
    return leader;
  }

  async close(): Promise<void> {
    clearInterval(this.#sweeper);
    await this.#store.close();
  }

  /** Checks for overdue attempts through the log, so that all replicas reach the same result. */
  #sweep(): void {
    if (this.#isSweeping) return;
    this.#isSweeping = true;
    const ended = () => {
      this.#isSweeping = false;
    };
    this.#submit(encodeJobSweep()).then(ended, ended);
  }

  async #submit(command: Uint8Array): Promise<void> {
    const outcome = await this.#client.ask('once', command, CALL_MILLIS_MAX);
    if (!outcome.ok) return;
    try {
      for (const reply of decodeJobReplies(outcome.result)) {
        this.#proxy.send({ ...reply, rpc: 'reply' });
      }
    } catch (error) {
      // The job has ended in the meantime, so the reply is no longer needed.
      if (!(error instanceof ConclaveError) || error.code !== 'CLOSED') throw error;
    }
  }
}
