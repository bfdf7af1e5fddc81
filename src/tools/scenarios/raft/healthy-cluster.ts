/**
 * The last phase of a `raft` run, which uses the recovered cluster as a user would. During the
 * faults, retries and elections hide a slow or unstable node. In this phase they cannot:
 *
 * 1. Writes and reads take one round trip to a majority (L16; Raft §2).
 * 2. One follower that loses its link to the leader causes no election (L2) and no delay.
 * 3. A leadership transfer to that follower succeeds, although its log is behind (L7).
 * 4. When the new leader crashes, another node takes over, even if the group was asleep (L1).
 * 5. After a power failure, every node restarts with the data that it had synced (S13).
 *
 * A cluster that cannot spare a node replaces steps 2 to 4: it tries to add a dead voter, which
 * must neither block writes nor stay pending (L6).
 *
 * Before these steps, a group that sleeps is woken by each kind of request, and then left idle. It
 * must have no election (S55).
 */
import { decodeReadResult, encodeAdminRequest } from '../../../../actors/raft/clients.js';
import { configurationOf, type RaftContext } from '../../../../machines/raft/state.js';
import type { Endpoint } from '../../sim/simulation.js';
import type { RaftChecker } from './checker.js';
import { runSteps, type Steps } from './steps.js';
import { millis } from './watched.js';

const CLIENT = 'client-3';
/** Enough for the network hops of one request, which take 1 ms each. */
const NETWORK_MICROS = 10_000;
/** The leader's write and a follower's may each wait for a sync that is already in flight. */
const SYNCS = 4;
/** Earlier disk stalls can lengthen election timeouts for up to a minute. */
const SLOW_FAILOVER_MICROS = 80_000_000;

export class HealthyCluster {
  isDone = false;
  readonly #checker: RaftChecker;
  readonly #live: readonly string[];
  readonly #client: Endpoint;
  #correlation = 0;
  #readsDone = 0;

  /** Without a stable `leader`, only the power failure is tested. */
  constructor(checker: RaftChecker, live: readonly string[], leader: RaftContext | undefined) {
    const { sim } = checker;
    this.#checker = checker;
    this.#live = live;
    this.#client = sim.endpoint(CLIENT, (input) => {
      if (input.type !== 'message' || input.envelope.kind !== 'raftReadResult') return;
      if (decodeReadResult(input.envelope.payload).ok) this.#readsDone++;
    });
    sim.after(0, () =>
      runSteps(sim, this.#run(leader), () => {
        this.isDone = true;
      }),
    );
  }

  *#run(leader: RaftContext | undefined): Steps {
    const { sim } = this.#checker;
    if (leader !== undefined && leader.options.sleepMicros > 0) yield* this.#wakeByRequests(leader);
    this.#checker.isFaultFree = false;
    if (leader !== undefined) {
      yield* this.#writeAndRead(leader);
      const { voters } = configurationOf(leader);
      const followers = voters.filter((it) => it !== leader.id && this.#live.includes(it));
      if (followers.length > voters.length / 2) {
        const follower = sim.stream('healthy').pick(followers);
        yield* this.#cutLink(leader, follower);
        yield* this.#transfer(leader, follower);
        yield* this.#crashLeader(follower, leader.options.electionMaxMicros);
      } else yield* this.#addDeadVoter(leader);
    }
    const victims = this.#live.filter((it) => sim.allowsFault('last-crash', it, 'loses power'));
    for (const name of victims) sim.kill(name, 'power');
    for (const name of victims) sim.restart(name);
    yield NETWORK_MICROS;
  }

  *#wakeByRequests(leader: RaftContext): Steps {
    const checker = this.#checker;
    const { id, options } = leader;
    const { voters, learners } = configurationOf(leader);
    if (![...voters, ...learners].every((it) => this.#live.includes(it))) return;
    if (!checker.sim.kernel.choices.allowsGroup('idle-requests')) return;
    const idleMicros = options.sleepMicros + 2 * options.electionMaxMicros;
    checker.isFaultFree = true;
    this.#send(id, 'raftPropose', Uint8Array.of(0));
    yield idleMicros;
    checker.readAsked(CLIENT, this.#correlation + 1);
    this.#send(id, 'raftRead', new Uint8Array());
    yield idleMicros;
    const follower = voters.find((it) => it !== id);
    if (follower === undefined) return;
    const demoted = {
      voters: voters.filter((it) => it !== follower),
      learners: [...learners, follower],
    };
    for (const membership of [demoted, { voters, learners }]) {
      this.#send(id, 'raftAdmin', encodeAdminRequest({ type: 'change', membership }));
      yield idleMicros;
    }
  }

  *#writeAndRead(leader: RaftContext): Steps {
    const checker = this.#checker;
    const { id, options } = leader;
    const syncMicros = Math.max(
      ...this.#live.map((it) => checker.sim.disk(it).faults.syncMicrosMin),
    );
    const limit = NETWORK_MICROS + SYNCS * syncMicros + 2 * options.reserveMicros;
    const late = `within ${millis(limit)}, although a round trip to a majority takes less`;
    for (let round = 0; round < 2; round++) {
      if (!checker.sim.kernel.choices.allowsGroup('timed-requests')) continue;
      const [index, reads] = [checker.committed + 1, this.#readsDone + 2];
      this.#send(id, 'raftPropose', Uint8Array.of(round));
      yield limit;
      this.#checkStillLeads(leader, 'when a write reached the idle cluster');
      if (checker.committed < index)
        checker.fail('L16', `leader ${id} did not commit entry ${index}`, late);
      // The second read arrives while the leader is confirming the first.
      for (const waitMicros of [500, 2 * limit]) {
        checker.readAsked(CLIENT, this.#correlation + 1);
        this.#send(id, 'raftRead', new Uint8Array());
        yield waitMicros;
      }
      if (this.#readsDone < reads) checker.fail('L16', `leader ${id} did not answer a read`, late);
    }
  }

  *#addDeadVoter(leader: RaftContext): Steps {
    const checker = this.#checker;
    const { id, options } = leader;
    // Waiting for a long catch-up limit would only slow the run down.
    if (options.catchUpMicros > 2 * options.electionMaxMicros) return;
    if (!checker.sim.allowsOperation('dead-voter', CLIENT, `asks ${id} to add a dead voter`))
      return;
    const { name } = checker.sim.endpoint('dead-node', () => {});
    const { voters, learners } = configurationOf(leader);
    const membership = { voters: [...voters, name], learners };
    this.#send(id, 'raftAdmin', encodeAdminRequest({ type: 'change', membership }));
    yield options.catchUpMicros + options.electionMinMicros;
    if (checker.contextOf(id)?.leader?.change != null) {
      checker.fail(
        'L6',
        `leader ${id} kept waiting for a dead node to catch up,`,
        `but must abort the membership change after ${millis(options.catchUpMicros)}`,
      );
    }
    yield* this.#writeAndRead(leader);
  }

  *#cutLink(leader: RaftContext, follower: string): Steps {
    const { network } = this.#checker.sim;
    const text = `stops receiving messages from ${leader.id}`;
    if (!this.#checker.sim.allowsFault('last-cut', follower, text)) return;
    network.cut(leader.id, follower);
    yield 2 * leader.options.electionMaxMicros;
    this.#checkStillLeads(leader, `although only ${follower} had stopped receiving its heartbeats`);
    const term = this.#checker.contextOf(follower)?.currentTerm;
    if (term !== leader.currentTerm) {
      this.#checker.fail(
        'L2',
        `${follower} passed the pre-vote and began term ${term},`,
        `although a majority still followed ${leader.id} in term ${leader.currentTerm}`,
      );
    }
    yield* this.#writeAndRead(leader);
    network.mend(leader.id, follower);
  }

  *#transfer({ id, currentTerm, options }: RaftContext, target: string): Steps {
    const checker = this.#checker;
    // A transfer may time out while the target is still receiving a snapshot.
    for (let tries = 0; tries < 5 && checker.contextOf(id)?.currentTerm === currentTerm; tries++) {
      this.#send(id, 'raftAdmin', encodeAdminRequest({ type: 'transfer', target }));
      yield options.electionMaxMicros;
    }
    const winner = checker.leaderOf(currentTerm + 1);
    if (winner === target) return;
    checker.fail(
      'L7',
      `${id} was asked to transfer its leadership to ${target}, whose log was behind,`,
      `but ${winner ?? 'no node'} won term ${currentTerm + 1}`,
    );
  }

  *#crashLeader(name: string, timeoutMicros: number): Steps {
    const checker = this.#checker;
    const { sim, committed } = checker;
    if (!sim.allowsFault('leader-crash', name, 'loses power')) return;
    sim.kill(name);
    const limit = 10 * timeoutMicros + SLOW_FAILOVER_MICROS;
    const deadline = sim.now + limit;
    while (checker.committed === committed && sim.now < deadline) yield timeoutMicros >> 2;
    if (checker.committed > committed) return;
    checker.fail('L1', `no node replaced the crashed leader ${name} within ${millis(limit)}`);
  }

  #checkStillLeads({ id, currentTerm }: RaftContext, circumstance: string): void {
    const context = this.#checker.contextOf(id);
    if (context?.leader != null && context.currentTerm === currentTerm) return;
    this.#checker.fail('L2', `${id} lost the leadership of term ${currentTerm}`, circumstance);
  }

  #send(to: string, kind: 'raftPropose' | 'raftRead' | 'raftAdmin', payload: Uint8Array): void {
    const what = { raftPropose: 'a command', raftRead: 'a read', raftAdmin: 'an admin request' }[
      kind
    ];
    this.#checker.sim.kernel.choices.require('operation', CLIENT, `sends ${what} to ${to}`);
    this.#client.send({ to, kind, rpc: 'request', correlation: ++this.#correlation, payload });
  }
}
