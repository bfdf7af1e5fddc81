/**
 * Logs of cluster version 2. A cluster first writes them, then all its servers stop, and the
 * present code opens them. Each entry must keep its meaning (S19).
 */
import type { Replicated } from '../../../../actors/rsm/replicated.js';
import { GroupMachine, type GroupOptions } from '../../../../actors/shards/group-machine.js';
import type { Simulation } from '../../sim/simulation.js';
import type { TopologyBug } from './bugs.js';

/** Never proposes `separateClocks`, so its log keeps the rule that aligns the shards' clocks. */
class Version2Group extends GroupMachine {
  override get needsSeparateClocks(): boolean {
    return false;
  }
}

export class OldLogs {
  /** Whether the servers still write logs of cluster version 2. */
  isWriting = true;
  readonly #sim: Simulation;
  readonly #bug: TopologyBug | undefined;
  /** The states of the groups at the stop, by generation and log index. */
  readonly #atStop = new Map<string, string>();

  constructor(sim: Simulation, bug: TopologyBug | undefined) {
    this.#sim = sim;
    this.#bug = bug;
  }

  /** The state machine of a replica that starts now. */
  group(options: GroupOptions): GroupMachine {
    if (this.isWriting) return new Version2Group(options);
    const machine = new GroupMachine(options);
    if (this.#bug === 'upgrade-assumed-finished') machine.times.areSeparate = true;
    return machine;
  }

  /** Call for each running replica when the servers stop. */
  record(generation: string, state: Replicated): void {
    if (state.isConsistent) this.#atStop.set(`${generation} ${state.lastApplied}`, textOf(state));
  }

  /** Compares a replica with the recorded states as it replays its log. */
  watch(name: string, generation: string, state: Replicated): void {
    const apply = state.apply.bind(state);
    state.apply = (index, ...rest) => {
      const answer = apply(index, ...rest);
      const expected = this.#atStop.get(`${generation} ${index}`);
      if (expected === undefined) return answer;
      this.#sim.sometimes('topology: an old log was replayed');
      const found = textOf(state);
      if (found !== expected) {
        const problem = `${name} replayed an old log up to entry ${index}`;
        this.#sim.violate('topology.S19', `${problem}, and has ${found} instead of ${expected}`);
      }
      return answer;
    };
  }
}

/** The parts of a group's state that depend on the rules of its log. */
function textOf({ machine, timeMicros, offsetMicros }: Replicated): string {
  const time = [timeMicros, offsetMicros];
  if (!(machine instanceof GroupMachine)) return JSON.stringify({ time });
  const shards = machine.slots.map(({ state, serving }) => {
    return [state.value, serving?.timeMicros, serving?.offsetMicros, serving?.sessionCount];
  });
  return JSON.stringify({ time, hasSeparateClocks: machine.times.areSeparate, shards });
}
