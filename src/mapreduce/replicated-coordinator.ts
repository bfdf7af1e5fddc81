/**
 * A job's coordinator as three replicas on threads of their own, and the proxy in front of them: an
 * endpoint under the coordinator's name that hands every message to whichever replica leads, as a
 * command, and passes the answers on. So workers and client need not know that there are several.
 * The proxy keeps nothing that matters: a call that is lost with a leader is taken to the next one,
 * and one that is lost altogether is made again by its caller.
 */

import { join } from 'node:path';
import type { CoordinatorInput } from '../../actors/mapreduce/coordinator-actor.js';
import {
  decodeJobReplies,
  encodeJobCall,
  encodeJobSweep,
  type ReplicatedJobInput,
} from '../../actors/mapreduce/replicated-job.js';
import { sweepMicros } from '../../machines/mapreduce/job-state.js';
import { ConclaveError } from '../errors.js';
import type { Endpoint } from '../host/endpoint.js';
import type { SystemEvent } from '../host/system-options.js';
import { ReplicaGroup } from '../rsm/replica-group.js';
import type { RsmEndpoint } from '../rsm/rsm-endpoint.js';
import { clearInterval, setInterval, unixMs } from '../timers.js';

const REPLICA = {
  module: new URL('./coordinator-replica.js', import.meta.url),
  content: 'mapreduce',
};
/** Whoever called has given up by then, and calls again. */
const CALL_MILLIS_MAX = 5_000;
/** The state of a job of some hundred tasks is a tenth of it. */
const MAX_RAFT_STATE = 8 * 1024 * 1024;

export class ReplicatedCoordinator {
  readonly #group: ReplicaGroup;
  readonly #client: RsmEndpoint;
  readonly #proxy: Endpoint;
  readonly #sweeper: NodeJS.Timeout;
  #isSweeping = false;

  /**
   * `proxy` must have no other user. The replicas keep their logs under the job's own directory,
   * which goes when the job ends: what they outlive is the death of a thread, not of the process,
   * so nothing waits for the disk.
   */
  static async start(
    proxy: Endpoint,
    input: CoordinatorInput,
    onEvent: (event: SystemEvent) => void,
  ): Promise<ReplicatedCoordinator> {
    const dataDir = join(input.spec.directory, 'coordinator');
    const job: ReplicatedJobInput = { ...input, startedMicros: unixMs() * 1000 };
    const options = { dataDir, fsync: false, maxRaftState: MAX_RAFT_STATE, onEvent };
    // Workers that have booted before the replicas wait for them.
    const early: Uint8Array[] = [];
    proxy.onMessage = (envelope) => early.push(encodeJobCall(envelope));
    const group = await ReplicaGroup.start(REPLICA, options, { job });
    const coordinator = new ReplicatedCoordinator(proxy, group, input);
    for (const call of early) void coordinator.#submit(call);
    return coordinator;
  }

  private constructor(proxy: Endpoint, group: ReplicaGroup, { spec }: CoordinatorInput) {
    this.#proxy = proxy;
    this.#group = group;
    this.#client = group.client();
    proxy.onMessage = (envelope) => void this.#submit(encodeJobCall(envelope));
    this.#sweeper = setInterval(() => this.#sweep(), Math.ceil(sweepMicros(spec) / 1000));
  }

  /** Ends the leader's thread at once, and gives it a new life. Resolves with its name. */
  async killLeader(): Promise<string> {
    const leader = await this.#group.leader();
    await this.#group.kill(leader);
    await this.#group.restart(leader);
    return leader;
  }

  async close(): Promise<void> {
    clearInterval(this.#sweeper);
    this.#client.close();
    await this.#group.close();
  }

  /** What is overdue is looked for by a command, so that all replicas find the same. */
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
    for (const { to, correlation, kind, payload } of decodeJobReplies(outcome.result)) {
      this.#reply({ to, correlation, kind, payload, rpc: 'reply' });
    }
  }

  #reply(message: Parameters<Endpoint['send']>[0]): void {
    try {
      this.#proxy.send(message);
    } catch (error) {
      // The job has ended meanwhile, and nobody waits any more.
      if (!(error instanceof ConclaveError) || error.code !== 'CLOSED') throw error;
    }
  }
}
