/** A user's Raft without a script, on a network that is slow enough to watch in the playground. */

import { WATCHABLE } from '../../scenarios/watchable.js';
import type { Scenario, ScenarioRun, World } from '../../sim/index.js';
import type { RaftBed, RaftUnderTest } from '../raft/raft-test.js';
import { type Script, sleep } from '../script.js';
import { SimWorld } from '../sim-world.js';

export function freeRunOf(raft: RaftUnderTest): Scenario {
  return {
    name: raft.prefix,
    description: 'Your Raft, on a network that is slow enough to watch. You cause the faults.',
    defaultNodes: 3,
    bugs: {},
    settings: { operationsPerMinute: 120, snapshotEvery: 0 },
    network: WATCHABLE,
    start: (world) => start(raft, world),
  };
}

function start(raft: RaftUnderTest, { sim, nodes, setting }: World): ScenarioRun {
  const plan = { servers: nodes, snapshotEvery: setting<number>('snapshotEvery') };
  const bed = raft.start(new SimWorld(sim), plan, { bug: undefined, checksInvariants: true });
  const { lab } = bed;
  sim.network.setAll(sim.plainLink);
  const rate = setting<number>('operationsPerMinute');
  if (rate > 0) lab.go(client(bed, Math.ceil(60_000 / rate)));
  function* propose(name: string, command: string): Script {
    const started = yield* lab.propose(lab.names.indexOf(name), command);
    const outcome = started === undefined ? 'not accepted' : `accepted as entry ${started.at}`;
    const message = `start(${command}) on ${name}: ${outcome}`;
    sim.kernel.record(name, { type: 'log', level: 'info', message, fields: { outcome } });
  }
  return {
    faults: { actors: lab.names, network: lab.names, classes: ['network', 'partition', 'crash'] },
    livenessMicros: 0,
    isDone: () => true,
    ask: ({ type, to, command }) => {
      if (type !== 'propose') throw new RangeError('Your Raft takes only commands.');
      lab.go(propose(String(to), String(command)));
    },
  };
}

/** Waits for each command to be applied, so that a Raft that only elects leaders can be watched. */
function* client(bed: RaftBed, pauseMillis: number): Script {
  const { lab } = bed;
  let last = { term: 0, at: 0 };
  for (let command = 101; ;) {
    yield* sleep(pauseMillis);
    const leader = lab.all().find((server) => {
      const { isLeader = false, term = 0 } = bed.stateOf(server) ?? {};
      return (
        isLeader && (term > last.term || (term === last.term && lab.appliedAt(server) >= last.at))
      );
    });
    if (leader !== undefined) last = (yield* lab.propose(leader, command++)) ?? last;
  }
}
