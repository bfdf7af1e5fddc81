/** Injected bugs for the component fuzzers. Each subclasses a component and replaces it. */
import { FrozenTable } from '../../../../../actors/rsm/frozen-table.js';
import { Rsm } from '../../../../../actors/rsm/rsm.js';
import { GroupMachine } from '../../../../../actors/shards/group-machine.js';
import { LoadMeter } from '../../../../../actors/shards/load-meter.js';
import { ShardMove } from '../../../../../actors/shards/shard-move.js';
import type { Class } from '../fuzzer.js';

interface Bug {
  readonly what: string;
  readonly caughtBy: readonly string[];
  readonly part: Class;
}

export const FUZZER_BUGS: Readonly<Record<string, Bug>> = {
  'frozen-value-open': {
    what: 'a value is modified in place while a snapshot still needs it',
    caughtBy: ['S70'],
    part: class extends FrozenTable<unknown> {
      override isOpen(key: string): boolean {
        return this.get(key) !== undefined;
      }
    },
  },
  'snapshot-while-behind': {
    what: 'a replica takes a snapshot before its state has caught up',
    caughtBy: ['S71'],
    part: class extends Rsm {
      #isTaking = false;
      override get isCurrent(): boolean {
        return this.#isTaking || super.isCurrent;
      }
      override takeSnapshot(): void {
        this.#isTaking = true;
        super.takeSnapshot();
        this.#isTaking = false;
      }
    },
  },
  'whole-of-two-times': {
    what: 'a command on all shards executes although one shard is ahead in time',
    caughtBy: ['S72'],
    part: class extends GroupMachine {
      constructor(...args: ConstructorParameters<typeof GroupMachine>) {
        super(...args);
        const wholeAt = this.times.wholeAt.bind(this.times);
        this.times.wholeAt = () => wholeAt(Number.POSITIVE_INFINITY);
      }
    },
  },
  'leaver-stays-out': {
    what: 'a group that has handed over its last shard does not notice that it has left',
    caughtBy: ['S72'],
    part: class extends GroupMachine {
      override get isOutside(): boolean {
        return super.isOutside && this.slots.every(({ state }) => state.value === 'absent');
      }
    },
  },
  'load-of-another-leader': {
    what: 'a new leader with no configuration reports load that it did not measure',
    caughtBy: ['S73'],
    part: class extends LoadMeter {
      readonly #group: GroupMachine;

      constructor(...parts: ConstructorParameters<typeof LoadMeter>) {
        super(...parts);
        this.#group = parts[0];
      }

      override reset(): void {
        if (this.#group.configuration.number > 0) super.reset();
      }
    },
  },
  'move-unpaced': {
    what: 'a shard is copied at full speed while its new owner is serving clients',
    caughtBy: ['S73'],
    part: class extends ShardMove {
      constructor(...[of, slot, limits, host]: ConstructorParameters<typeof ShardMove>) {
        super(of, slot, limits, { ...host, waitMicros: () => 0 });
      }
    },
  },
};
