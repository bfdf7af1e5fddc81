/**
 * Transient faults for the scenario `raft-silence`. Each one teaches the followers that their
 * leader or a disk is slow, and then ends.
 */
import { PLAIN_LINK } from '../../../runtime/router/link-settings.js';
import type { World } from '../../sim/scenario.js';
import type { Steps } from './steps.js';
import { millis } from './watched.js';

const MILLI = 1000;
/** From just above the detector's threshold to several election timeouts. */
const DURATIONS_MILLIS = [60, 150, 400, 550, 2000] as const;

interface Cluster {
  readonly names: readonly string[];
  readonly leader: string;
}

type Hiccup = (world: World, cluster: Cluster, micros: number) => Steps;

function* pause({ sim }: World, name: string, micros: number): Steps {
  sim.kernel.choices.require('fault', name, `pauses for ${millis(micros)}`);
  sim.pause(name);
  yield micros;
  sim.resume(name);
}

function* stallDisks({ sim }: World, names: readonly string[], micros: number): Steps {
  const { syncMicrosMin } = sim.disk(names[0] as string).faults;
  sim.kernel.choices.require('fault', '', `syncs of {${names}} take ${millis(micros)}`);
  for (const name of names) sim.disk(name).setFaults({ syncMicrosMin: micros });
  yield micros;
  for (const name of names) sim.disk(name).setFaults({ syncMicrosMin });
  yield micros;
}

function* delayReplies({ sim, random }: World, { names, leader }: Cluster, micros: number): Steps {
  const follower = random.pick(names.filter((name) => name !== leader) as [string]);
  sim.kernel.choices.require(
    'fault',
    follower,
    `gets nothing from ${leader} for ${millis(micros)}`,
  );
  sim.clog(leader, follower, sim.now + micros);
  yield micros;
}

function* slowNetwork({ sim }: World, _cluster: Cluster, micros: number): Steps {
  const range = { minMicros: micros / 20, maxMicros: micros / 10 };
  sim.kernel.choices.require('fault', '', `links have up to ${millis(range.maxMicros)} of latency`);
  sim.network.setAll({ ...PLAIN_LINK, delay: { kind: 'uniform', ...range } });
  yield 3000 * MILLI;
  sim.network.setAll(PLAIN_LINK);
  yield micros;
}

const anyOf = ({ random }: World, { names }: Cluster): string => random.pick(names as [string]);

const HICCUPS: readonly [Hiccup, ...Hiccup[]] = [
  (world, { leader }, micros) => pause(world, leader, micros),
  (world, cluster, micros) => pause(world, anyOf(world, cluster), micros),
  (world, cluster, micros) => stallDisks(world, [anyOf(world, cluster)], micros),
  (world, { names }, micros) => stallDisks(world, names, micros),
  delayReplies,
  slowNetwork,
];

/** Runs one random hiccup. The network and the disks are healthy again when it returns. */
export function runHiccup(world: World, cluster: Cluster): Steps {
  const { random } = world;
  return random.pick(HICCUPS)(world, cluster, random.pick(DURATIONS_MILLIS) * MILLI);
}
