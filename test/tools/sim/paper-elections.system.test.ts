/**
 * The experiment of the Raft paper's Figure 16, in virtual time and without failure hints. Five
 * nodes lose their leader, and two of the four survivors have logs that are too short to win.
 */
import { t as file, test } from 'tap';
import { raftActor, raftPorts } from '../../../actors/raft/raft-actor.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import type { RaftSnapshot } from '../../../machines/raft/invariants.js';
import {
  DEFAULT_OPTIONS,
  type RaftContext,
  type RaftOptions,
} from '../../../machines/raft/state.js';
import { Simulation } from '../../../src/tools/sim/simulation.js';

file.setTimeout(0);

const NODES = ['n1', 'n2', 'n3', 'n4', 'n5'];
const TRIALS = 41;
const LIMIT_MICROS = 60_000_000;
/** Timeout ranges with the paper's median and mean time without a leader, all in milliseconds. */
const PAPER = [
  [12, 24, 30, 34.7],
  [25, 50, 43, 47.9],
  [50, 100, 67, 71.3],
  [100, 200, 120, 125.4],
  [150, 300, 171, 180.7],
  [150, 200, 147, 156],
  [150, 175, 141, 164],
  [150, 155, 287, 345],
  [150, 151, 1199, 1536],
  [150, 150, 41_104, 54_600],
] as const;

/** Returns the milliseconds from the leader's crash until all survivors follow a new leader. */
function trial(seed: number, options: RaftOptions): number {
  const sim = new Simulation({ seed });
  const random = sim.stream('trial');
  const input = { options, configuration: simpleConfiguration({ voters: NODES, learners: [] }) };
  const ports = () => raftPorts({ apply: () => {}, restore: () => {} });
  for (const name of NODES) sim.spawn(name, { definition: raftActor }, { input, ports });
  const client = sim.endpoint('client', () => {});
  const contextOf = (name: string) => sim.state<RaftSnapshot>(name)?.context as RaftContext;
  const awaitLeader = (nodes: readonly string[]): string => {
    const leader = () => contextOf(nodes[0] as string)?.leaderId ?? '';
    const isLed = () =>
      nodes.includes(leader()) && nodes.every((it) => contextOf(it)?.leaderId === leader());
    if (!sim.runUntil(isLed, LIMIT_MICROS)) throw new Error(`no leader with seed ${seed}`);
    return leader();
  };
  awaitLeader(NODES);
  sim.runFor(2 * options.electionMaxMicros);
  const leader = awaitLeader(NODES);
  const survivors = NODES.filter((it) => it !== leader);
  const short = random.shuffle(survivors).slice(0, 2);
  for (const node of short) {
    sim.network.cut(leader, node);
    sim.network.cut(node, leader);
    client.send({ to: leader, kind: 'raftPropose', payload: Uint8Array.of(1) });
    sim.runFor(1500);
  }
  for (const node of short) sim.network.mend(leader, node);
  const roundOf = () => contextOf(leader).leader?.round;
  const round = roundOf();
  sim.runUntil(() => roundOf() !== round, LIMIT_MICROS);
  sim.runFor(random.uniform(0, options.heartbeatMicros));
  const crashedAt = sim.now;
  sim.kill(leader);
  awaitLeader(survivors);
  return (sim.now - crashedAt) / 1000;
}

test('raft: staggered elections beat the results of the paper at every timeout range', (t) => {
  for (const [minMs, maxMs, paperMedian, paperMean] of PAPER) {
    const options = {
      ...DEFAULT_OPTIONS,
      ...{ preVote: false, checkQuorum: false, failureHints: false },
      electionMinMicros: 1000 * minMs,
      electionMaxMicros: 1000 * maxMs,
      heartbeatMicros: 500 * minMs,
    };
    const times = Array.from({ length: TRIALS }, (_, seed) => trial(seed, options));
    const median = times.sort((a, b) => a - b)[TRIALS >> 1] as number;
    const mean = times.reduce((sum, it) => sum + it) / TRIALS;
    const results = `median ${median.toFixed(0)}, mean ${mean.toFixed(0)}`;
    t.ok(median < paperMedian && mean < paperMean, `${minMs}–${maxMs} ms: ${results}`);
  }
  t.end();
});
