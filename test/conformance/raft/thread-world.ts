/**
 * The lab host for real time: a `RaftCluster` on worker threads, with logs on disk. The test
 * scripts run on the calling thread.
 */
import type { Address } from '../../../actors/ports.js';
import type { ProposeResult, Status } from '../../../actors/raft/clients.js';
import { type Prng, type Seed, stream } from '../../../src/runtime/random/prng.js';
import type { Network } from '../../../src/runtime/router/network.js';
import type { Applied, ApplyStream, RaftCluster } from '../../../src/services/raft/index.js';
import { LabFailure, type LabWorld } from '../../../src/tools/labs/lab-world.js';
import {
  decodeCommand,
  type Report,
  readSnapshot,
} from '../../../src/tools/labs/raft/lab-service.js';
import { Pending, play, type Script } from '../../../src/tools/labs/script.js';

export class ThreadWorld implements LabWorld {
  readonly random: Prng;
  readonly traffic = undefined;
  readonly isExact = false;
  readonly #raft: RaftCluster;
  readonly #startedAt = performance.now();
  /** The streams of the running servers, by address. */
  readonly #streams = new Map<Address, ApplyStream>();
  #report: (server: Address, report: Report) => void = () => {};
  readonly #failed = new Pending<string>();

  constructor(raft: RaftCluster, seed: Seed) {
    this.#raft = raft;
    this.random = stream(seed, 'tester');
  }

  get network(): Network {
    return this.#raft.network;
  }

  get failure(): string | undefined {
    return this.#failed.isSettled ? this.#failed.value : undefined;
  }

  /** Starts reporting the entries that servers apply, from the start of each incarnation. */
  follow(report: (server: Address, report: Report) => void): void {
    this.#report = report;
    for (const server of this.#raft.nodes) this.#follow(server);
  }

  nowMillis(): number {
    return performance.now() - this.#startedAt;
  }

  go<T>(script: Script<T>): Pending<T> {
    return play(script, {
      after: (millis, run) => setTimeout(run, millis),
      failed: (error) => {
        this.fail(error instanceof LabFailure ? error.message : `it broke off: ${String(error)}`);
      },
    });
  }

  fail(reason: string): void {
    this.#failed.settle(reason);
  }

  /** Resolves when the script has ended, something is wrong, or so much time is over. */
  async run(script: Script, limitMillis: number): Promise<void> {
    const end = this.go(script);
    const limit = setTimeout(
      () => this.fail(`it has not ended after ${limitMillis / 1000} s`),
      limitMillis,
    );
    await new Promise<void>((resolve) => {
      end.whenSettled(resolve);
      this.#failed.whenSettled(resolve);
    });
    clearTimeout(limit);
  }

  start(server: Address): Pending<void> {
    // Discard the entries that the previous incarnation applied.
    void this.#streams.get(server)?.return();
    this.#streams.delete(server);
    const restarted = this.#raft.restart(server).then(() => this.#follow(server));
    return this.#pending(restarted, `the start of ${server}`);
  }

  kill(server: Address): Pending<void> {
    return this.#pending(this.#raft.kill(server), `the kill of ${server}`);
  }

  propose(server: Address, command: Uint8Array): Pending<ProposeResult | undefined> {
    return answerOf(this.#raft.start(server, command));
  }

  status(server: Address): Pending<Status | undefined> {
    return answerOf(this.#raft.status(server));
  }

  #follow(server: Address): void {
    const applied = this.#raft.applied(server);
    this.#streams.set(server, applied);
    const listen = async (): Promise<void> => {
      for await (const item of applied) {
        if (this.#streams.get(server) !== applied) return;
        this.#report(server, reportOf(item));
      }
    };
    listen().catch((error: unknown) => this.fail(`the stream of ${server}: ${String(error)}`));
  }

  #pending(promise: Promise<void>, what: string): Pending<void> {
    const pending = new Pending<void>();
    promise.then(
      () => pending.settle(),
      (error: unknown) => this.fail(`${what}: ${String(error)}`),
    );
    return pending;
  }
}

/** Undefined when the server died, or was dead. */
function answerOf<T>(promise: Promise<T>): Pending<T | undefined> {
  const pending = new Pending<T | undefined>();
  promise.then(
    (answer) => pending.settle(answer),
    () => pending.settle(undefined),
  );
  return pending;
}

function reportOf(item: Applied): Report {
  const { index: at } = item;
  if (item.type === 'snapshot') return { type: 'restored', at, ...readSnapshot(item.bytes) };
  const { command: bytes } = item;
  const command = bytes === null ? undefined : decodeCommand(bytes);
  return { type: 'applied', at, command };
}
