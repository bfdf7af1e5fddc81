// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Runs the exhaustive search in this thread, and replays what it finds. */
import { defineSystem, peer, sender } from '../../../../src/services/system/index.js';
import { searchOf } from '../../../../src/tools/cli/sim-system.js';
import { verdictOf } from '../../../../src/tools/cli/sim-verdict.js';
import { PreparedRun } from '../../../../src/tools/sim/prepared-run.js';
import { storyOf } from '../../../../src/tools/sim/story/story.js';
import { explore } from '../../../../src/tools/system-sim/exhaustive/explore.js';
import { parsePath } from '../../../../src/tools/system-sim/exhaustive/path.js';
import { pathScenario } from '../../../../src/tools/system-sim/exhaustive/replay.js';
import { NONE, x } from '../runs.js';

/** By default, the system has no faults, and its links are lossy. */
function systemOf(config: any) {
  return defineSystem({ lossy: true, ...config, faults: { ...NONE, ...config.faults } });
}

/** Returns the violation of a path, as `name: detail`. */
export function replayed(config: any, path: string): string | undefined {
  const system = systemOf(config);
  const scenario = pathScenario(system, parsePath(path) ?? []);
  const run = new PreparedRun({ scenario, seed: 1, recorder: undefined, isOpen: false });
  const violation = run.runToViolation();
  return violation && `${violation.invariant}: ${violation.detail}`;
}

/** Returns the verdict, and the violation of its path. */
export function explored(config: any, options = {}) {
  const system = systemOf(config);
  const result = explore(system, { budget: 0.02, ...options });
  const failure = result.path && replayed(config, result.path);
  return { ...verdictOf(result, searchOf(system)), failure, reached: result.reached };
}

/** Returns the story of the search's finding as one line, without the diagram. */
export function storyFound(config: any): string {
  const system = systemOf(config);
  const scenario = pathScenario(system, parsePath(explore(system).path ?? '') ?? []);
  const story = storyOf({ scenario, seed: 1 }, scenario.storyStyle);
  return `${story?.lines.join(' ').replace(/[ |]+/g, ' ')}`;
}

export const send = (to: string, type: string) => x.sendTo(peer(to), { type });

export function actor(config: any, more = {}) {
  return { machine: x.createMachine(config), ...more };
}

/** A lock that a server grants for 1,000 ms. It is safe if no timer and no message is late. */
export function lease(holdMs: number) {
  const grant = { target: 'leased', actions: x.sendTo(sender, { type: 'granted' }) };
  const states = { free: { on: { acquire: grant } }, leased: { after: { 1000: 'free' } } };
  const asking = {
    entry: send('server', 'acquire'),
    on: { granted: 'holding' },
    after: { 300: { target: 'asking', reenter: true } },
  };
  const client = actor({
    initial: 'asking',
    states: { asking, holding: { after: { [holdMs]: 'done' } }, done: {} },
  });
  return {
    actors: { server: actor({ initial: 'free', states }), a: client, b: client },
    invariant: ({ a, b }: any) => !(a.matches('holding') && b.matches('holding')) || 'both hold',
    faults: { loss: true },
  };
}

export const chain = (states: any) => ({ initial: Object.keys(states)[0], states });
export const increment = x.assign({ n: ({ context }: any) => context.n + 1 });
export const counter = (more = {}) =>
  actor({ context: { n: 0 }, on: { add: { actions: increment } } }, more);
