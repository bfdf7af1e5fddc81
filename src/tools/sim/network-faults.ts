/** The fault classes that affect the network: unreliable links, partitions and clogs. */
import type { Address } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import { type LinkSettings, PLAIN_LINK } from '../../runtime/router/link-settings.js';
import { PRESETS } from '../../runtime/router/presets.js';
import { millis } from './choices.js';
import type { FaultTools } from './fault-tools.js';
import type { Simulation } from './simulation.js';

const MILLI = 1000;
const SECOND = 1_000_000;

/** Adds loss, duplication, delay, reordering and bandwidth limits for the whole fault phase. */
export function degradeLinks({ sim, targets }: FaultTools, random: Prng): void {
  // Each lost or duplicated message counts as a further fault.
  if (!sim.allowsFault('slow-network', '', 'the network delays and reorders messages')) return;
  if (random.bernoulli(1, 5)) {
    const preset = random.pick(['labs-unreliable', 'labs-long-reordering', 'labs-chaos'] as const);
    sim.network.setAll(PRESETS[preset]);
    sim.sometimes(`chaos: ${preset}`);
    return;
  }
  const lossPpm = random.bernoulli(3, 10) ? 0 : random.uniform(0, 300_000);
  const duplicatePpm = random.uniform(0, 300_000);
  const minMicros = random.uniform(0, 30 * MILLI);
  const meanMicros = random.uniform(5 * MILLI, 100 * MILLI);
  const bytesPerSecond = random.bernoulli(1, 4) ? random.uniform(10_000, 10_000_000) : 0;
  for (const [from, to] of pairs(targets.network)) {
    const link: LinkSettings = {
      ...PLAIN_LINK,
      dropPpm: random.uniform(0, lossPpm),
      duplicatePpm,
      duplicateSpreadMicros: random.uniform(0, 100 * meanMicros),
      delay: { kind: 'exponential', minMicros, meanMicros, maxMicros: 10 * SECOND },
      tailPpm: 1000,
      tailMicros: 10 * SECOND,
      reorder: random.bernoulli(1, 2),
      bytesPerSecond,
    };
    sim.network.setLink(from, to, link);
  }
}

/** Creates partitions of various shapes, which may overlap. Each heals after a random time. */
export function cutLinks(tools: FaultTools, random: Prng): void {
  const { sim, targets } = tools;
  const meanMicros = random.uniform(2 * SECOND, 15 * SECOND);
  tools.repeat(random, meanMicros, () => {
    const names = random.shuffle(targets.network);
    const shape = random.pick(SHAPES);
    const size = shape === 'split' ? random.uniform(1, Math.max(1, names.length - 1)) : 0;
    const duration = SECOND / 2 + random.exponential(random.uniform(SECOND, 10 * SECOND));
    if (!sim.allowsFault('partition', '', 'network partition')) return;
    CUT[shape](sim, names, size);
    tools.fault(`partition ${shape}`);
    tools.later(Math.floor(duration), () => {
      sim.network.heal();
      tools.fault('partition healed');
    });
  });
}

const SHAPES = ['split', 'isolated', 'one-way', 'bridge', 'ring', 'chain', 'link'] as const;

/** `size` is the number of names on the first side of a split. */
type Cut = (sim: Simulation, names: readonly Address[], size: number) => void;

const CUT: Readonly<Record<(typeof SHAPES)[number], Cut>> = {
  split: ({ network }, names, size) => {
    network.partition([names.slice(0, size), names.slice(size)]);
  },
  isolated: ({ network }, [first = '']) => network.disconnect(first),
  'one-way': ({ network }, [first = '', ...others]) => {
    for (const to of others) network.cut(first, to);
  },
  /** The first node can reach all others, which form two groups that cannot reach each other. */
  bridge: ({ network }, [, ...others]) => {
    const half = Math.ceil(others.length / 2);
    network.partition([others.slice(0, half), others.slice(half)]);
  },
  ring: ({ network }, names) =>
    cutExcept(network, names, (apart) => apart <= 1 || apart >= names.length - 1),
  chain: ({ network }, names) => cutExcept(network, names, (apart) => apart <= 1),
  link: ({ network }, [first = '', second = first]) => network.cut(first, second),
};

/**
 * Cuts every link, except those for which `isKept` returns true. `isKept` receives the distance
 * between the positions of the link's two ends in `names`.
 */
function cutExcept(
  network: Simulation['network'],
  names: readonly Address[],
  isKept: (apart: number) => boolean,
): void {
  for (const [i, from] of names.entries()) {
    for (const [k, to] of names.entries()) if (!isKept(Math.abs(i - k))) network.cut(from, to);
  }
}

/**
 * Clogs links, which delays their messages without losing any. A swizzle, as in FoundationDB, clogs
 * several actors one by one and then unclogs them in a different order.
 */
export function clogLinks(tools: FaultTools, random: Prng): void {
  const { sim, targets } = tools;
  const meanMicros = random.uniform(1, 5 * SECOND);
  tools.repeat(random, 3 * SECOND, () => {
    const [from = '', to = from] = random.shuffle(targets.network);
    const micros = random.exponential(meanMicros);
    const text = `messages from ${from} to ${to} are held for ${millis(micros)}`;
    if (!sim.allowsFault('clog', '', text)) return;
    sim.clog(from, to, sim.now + micros);
    tools.fault('link clogged', from);
  });
  tools.repeat(random, 15 * SECOND, () => {
    const names = random
      .shuffle(targets.network)
      .slice(0, random.uniform(1, targets.network.length));
    const gap = random.uniform(MILLI, SECOND);
    const freed = random.shuffle(names);
    const start = sim.now + names.length * gap;
    for (const [i, name] of names.entries()) {
      const until = start + (1 + freed.indexOf(name)) * gap;
      tools.later(i * gap, () => {
        const text = `has its messages held in both directions for ${millis(until - sim.now)}`;
        if (!sim.allowsFault('swizzle', name, text)) return;
        for (const other of targets.network) {
          sim.clog(name, other, until);
          sim.clog(other, name, until);
        }
      });
    }
    tools.fault('swizzle');
  });
}

function* pairs(names: readonly Address[]): Generator<readonly [Address, Address]> {
  for (const from of names) for (const to of names) yield [from, to];
}
