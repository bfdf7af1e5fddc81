/** Wrong parts that the drills must see. Each extends the right one, and takes its place. */
import { RsmClient } from '../../../../actors/rsm/client.js';
import { FrozenTable } from '../../../../actors/rsm/frozen-table.js';
import { PacedRsm } from '../../../../actors/rsm/paced-rsm.js';
import { Rsm } from '../../../../actors/rsm/rsm.js';
import { GroupMachine } from '../../../../actors/shards/group-machine.js';
import { LoadMeter } from '../../../../actors/shards/load-meter.js';
import { ShardMove } from '../../../../actors/shards/shard-move.js';
import type { Class } from './drill.js';

interface Bug {
  readonly what: string;
  readonly caughtBy: readonly string[];
  readonly part: Class;
}

export const DRILLS_ZOO: Readonly<Record<string, Bug>> = {
  'frozen-value-open': {
    what: 'A value may be changed in its place while a snapshot still needs it.',
    caughtBy: ['S70'],
    part: class extends FrozenTable<unknown> {
      override isOpen(key: string): boolean {
        return this.get(key) !== undefined;
      }
    },
  },
  'snapshot-while-behind': {
    what: 'A replica takes a snapshot of a state that has not caught up.',
    caughtBy: ['S71'],
    part: class extends PacedRsm {
      override takeSnapshot(): void {
        Rsm.prototype.takeSnapshot.call(this);
      }
    },
  },
  'client-stays': {
    what: 'A client keeps its list of replicas while the one that it asks is on the new one.',
    caughtBy: ['S51'],
    part: class extends RsmClient {
      override moveTo(nodes: readonly string[]): void {
        if (!nodes.includes(this.target)) super.moveTo(nodes);
      }
    },
  },
  'whole-of-two-times': {
    what: 'One command may change all shards while one of them is ahead of the others in time.',
    caughtBy: ['S72'],
    part: class extends GroupMachine {
      protected override wholeAt() {
        return super.wholeAt(Number.POSITIVE_INFINITY);
      }
    },
  },
  'leaver-stays-out': {
    what: 'A group that has just handed over its last shard never takes itself to be outside.',
    caughtBy: ['S72'],
    part: class extends GroupMachine {
      override get isOutside(): boolean {
        return super.isOutside && this.slots.every(({ state }) => state.value === 'absent');
      }
    },
  },
  'load-of-another-leader': {
    what: 'A new leader of a group without a configuration reports a period that it has not seen.',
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
    what: 'A shard is taken at full speed while clients ask its new owner.',
    caughtBy: ['S73'],
    part: class extends ShardMove {
      constructor(...[of, slot, limits, host]: ConstructorParameters<typeof ShardMove>) {
        super(of, slot, limits, { ...host, waitMicros: () => 0 });
      }
    },
  },
};
