/**
 * Scenario `links`: persistent actors and the members of a family send messages to each other, with
 * the production drivers and reliable links. Each message whose sender's step is stored must be
 * handled once and in order, or be a dead letter.
 *
 * In addition to the simulator's faults, steps throw, members fail, finish and are removed, some
 * messages end the thread or the process, and drivers crash inside a write or right after it.
 */
import type { Scenario, ScenarioRun, World } from '../../sim/scenario.js';
import { injectedBugs } from '../injected-bugs.js';
import { LINK_BUGS } from './bugs.js';
import { Drivers } from './drivers.js';
import { Operator } from './operator.js';

export const linksScenario: Scenario = {
  name: 'links',
  description: 'Messages between persistent actors are handled once and in order, or are kept.',
  defaultNodes: 2,
  hasSmallLimits: true,
  ...injectedBugs(LINK_BUGS),
  rareStates: [
    'links: a compaction',
    'links: a crash after a write',
    'links: a crash inside a write',
    'links: a dead letter of a finished member',
    'links: a dead letter of a full family',
    'links: a dead letter of a removed member',
    'links: a dead letter of a step that ends the process',
    'links: a dead letter of a step that ends the thread',
    'links: a dead letter of a step that threw',
    'links: a dead letter was discarded',
    'links: a dead letter was retried',
    'links: a delayed message was sent',
    'links: a held message was handled',
  ],
  start,
};

function start(world: World): ScenarioRun {
  const drivers = new Drivers(world);
  const operator = new Operator(world, drivers);
  const { checker, all } = drivers;
  world.sim.invariant('S28', () => drivers.unexpectedError());
  return {
    faults: { actors: all, network: all },
    heal: () => {
      drivers.crashPpm = 0;
      operator.heal();
    },
    livenessMicros: 60_000_000,
    isDone: () => checker.unfinished() === undefined && drivers.busyDriver() === undefined,
    describe: () =>
      `L33: ${checker.unfinished() ?? `'${drivers.busyDriver()}' is down, or counts messages`}`,
    counters: () => ({ 'links.messages': checker.messageCount }),
  };
}
