/** A visitor who injects seeded random faults into a run, rewinds it, and acts in its past. */
import { type Prng, stream } from '../../../src/runtime/random/prng.js';
import type { SimAction } from '../../../src/tools/sim/index.js';
import { healingActions } from '../../../src/tools/viz/model/healing.js';
import type { Player } from '../../../src/tools/viz/model/player.js';

export interface Visit {
  readonly rounds: number;
  /** The longest simulated time between two actions. */
  readonly pauseMicros: number;
  /** Returns a request that the scenario accepts. */
  readonly request?: (random: Prng) => SimAction;
}

/** Yields after each action and after each step of the simulator that records an event. */
export function* visit(
  player: Player,
  { rounds, pauseMicros, request }: Visit,
): Generator<'action' | 'step'> {
  const random = stream(player.setup.seed, 'visitor');
  for (let round = 0; round < rounds && !player.isOver; round++) {
    const until = player.time + random.pick([0.01, 0.1, 0.5, 1]) * pauseMicros;
    while (player.time < until && player.stepForward()) {
      player.toEnd();
      yield 'step';
    }
    if (player.isOver) return;
    player.toEnd();
    if (random.bernoulli(1, 12)) player.seek(player.time - random.below(pauseMicros));
    const actions = request && random.bernoulli(1, 2) ? [request(random)] : faultOf(player, random);
    for (const action of actions) player.act(action);
    yield 'action';
  }
}

function faultOf(player: Player, random: Prng): SimAction[] {
  const { recording, position } = player;
  const running = recording.actors.filter((it) => recording.stateOf(it, position).status === 'up');
  if (running.length === 0 || random.bernoulli(1, 4)) return healingActions(player);
  const actor = random.pick(running);
  const group = running.filter((name) => name.slice(0, -1) === actor.slice(0, -1));
  return random.pick<SimAction[]>([
    [{ type: 'kill', actor }],
    [{ type: 'restart', actor }],
    [{ type: 'pause', actor }],
    [{ type: 'jump', actor, micros: 10_000_000 }],
    [
      { type: 'cut', from: actor, to: '*' },
      { type: 'cut', from: '*', to: actor },
    ],
    group.map((name) => ({ type: 'restart', actor: name })),
  ]);
}
