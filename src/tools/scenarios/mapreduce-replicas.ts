/**
 * The simulated coordinator as three replicas behind a proxy. The replicas run the production
 * `ReplicatedJob`, and crash, pause and get partitioned like any other actor.
 */

import type { Client } from '../../../actors/client/client.js';
import {
  decodeJobReplies,
  encodeJobCall,
  encodeJobSweep,
  type ObserveJob,
  ReplicatedJob,
  type ReplicatedJobInput,
} from '../../../actors/mapreduce/replicated-job.js';
import type { RsmOptions } from '../../../actors/rsm/rsm.js';
import type { World } from '../sim/scenario.js';
import type { Endpoint, Simulation } from '../sim/simulation.js';
import { CLIENT_PAUSES } from './kv/clients.js';
import { drawRaftOptions, EPOCH_MICROS } from './kv/options.js';
import { inMemoryReplica } from './memory-snapshots.js';
import { CheckedGroup } from './raft/checked-group.js';
import { RestoreChecker } from './restore/checker.js';
import { jobSubject } from './restore/subjects.js';
import { connectClient } from './sim-client.js';

const SECOND = 1_000_000;
const SWEEP_MICROS = SECOND / 10;
const REQUEST_MICROS = SECOND / 2;
/** By this time, the caller has timed out and retried. */
const TIMEOUT_MICROS = 5 * SECOND;

export const REPLICAS: readonly string[] = ['replica-1', 'replica-2', 'replica-3'];

/** Spawns the replicas, and the proxy under the coordinator's name. */
export function spawnReplicas(
  { sim, random }: World,
  coordinator: string,
  job: Omit<ReplicatedJobInput, 'startedMicros'>,
  observe: ObserveJob,
): void {
  const rsm: RsmOptions = {
    epochMicros: EPOCH_MICROS,
    maxRaftState: random.pick([-1, 2000, 50_000] as const),
    sessionTtlMicros: 3600 * SECOND,
  };
  const options = { ...drawRaftOptions(random, false), uncommittedBytesMax: 64 << 20 };
  const of = { ...job, startedMicros: EPOCH_MICROS };
  new CheckedGroup(sim, { voters: REPLICAS }).spawn({
    input: { options, rsm },
    ports: inMemoryReplica(rsm, () => new ReplicatedJob(of, observe)),
    observe: ({ before, after }) => {
      if (before?.context.leader === null && after.context.leader !== null) {
        sim.sometimes('mapreduce: a replica took the coordinator over');
      }
    },
  });
  new CoordinatorProxy(sim, coordinator, rsm.sessionTtlMicros);
}

/** In a quarter of the seeds, also feeds a coordinator's calls to the replicated job (S54). */
export function checkJobRestores(
  sim: Simulation,
  coordinator: string,
  job: Omit<ReplicatedJobInput, 'startedMicros'>,
): void {
  if (!sim.stream('plan.restores').bernoulli(1, 4)) return;
  const checker = new RestoreChecker(sim, 'the job', jobSubject({ ...job, startedMicros: 0 }));
  let sweptAt = 0;
  sim.watchArrivals((envelope) => {
    if (envelope.to !== coordinator) return;
    if (sim.now >= sweptAt + SWEEP_MICROS) {
      sweptAt = sim.now;
      checker.execute(encodeJobSweep(), sim.now);
    }
    checker.execute(encodeJobCall(envelope), sim.now);
  });
}

/** The simulated counterpart of `src/services/mapreduce/job/replicated-coordinator.ts`. */
class CoordinatorProxy {
  readonly #sim: Simulation;
  readonly #endpoint: Endpoint;
  readonly #client: Client;

  constructor(sim: Simulation, name: string, sessionTtlMicros: number) {
    this.#sim = sim;
    const settings = { nodes: REPLICAS, ...CLIENT_PAUSES, sessionTtlMicros };
    const { client, endpoint } = connectClient(sim, name, {
      settings,
      requestMicros: REQUEST_MICROS,
      onMessage: (envelope) => this.#submit(encodeJobCall(envelope)),
    });
    this.#client = client;
    this.#endpoint = endpoint;
    this.#sweep();
  }

  #sweep(): void {
    this.#submit(encodeJobSweep());
    this.#sim.after(SWEEP_MICROS, () => this.#sweep());
  }

  #submit(command: Uint8Array): void {
    const request = this.#client.ask('once', command, (outcome) => {
      if (!outcome.ok) return;
      for (const { to, correlation, kind, payload } of decodeJobReplies(outcome.result)) {
        this.#endpoint.send({ to, correlation, kind, payload: payload.slice(), rpc: 'reply' });
      }
    });
    this.#sim.after(TIMEOUT_MICROS, () => this.#client.giveUp(request));
  }
}
