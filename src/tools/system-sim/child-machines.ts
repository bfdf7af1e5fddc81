/** Finds the machines that a simulation runs: those of the actors, and their children. */
import type { AnyStateMachine } from 'xstate';
import { isMachine } from '../../runtime/xstate/internals.js';
import type { SystemDefinition } from '../../services/system/define.js';
import { logicsOf, type TreeLogic } from '../../services/system/logics.js';
import { specsOf } from './families.js';
import { hasMachineStub, suggestedName } from './stub-call.js';

/** A machine in the definition of an actor or a family. */
export interface PlacedMachine {
  readonly machine: AnyStateMachine;
  /** The actor's name and the names of the logic that leads to the machine: `order/payment`. */
  readonly place: string;
  /** The logic of the machine itself, without that of its children. */
  readonly logics: readonly TreeLogic[];
  /** False if only a spawn can start the machine, or a machine above it. It may then be unused. */
  readonly isInvoked: boolean;
}

/** Leaves out the children that stubs replace. Each actor lists a machine once, parents first. */
export function placedMachines(system: SystemDefinition): PlacedMachine[] {
  return [...specsOf(system)].flatMap(([actor, { machine: root }]) => {
    const logicsIn = (machine: AnyStateMachine) =>
      logicsOf(root).filter(({ owner }) => owner === machine);
    const placed: PlacedMachine[] = [
      { machine: root, place: actor, logics: logicsIn(root), isInvoked: true },
    ];
    for (const parent of placed) {
      for (const { logic: machine, src, ids } of parent.logics) {
        if (!isMachine(machine) || placed.some((it) => it.machine === machine)) continue;
        const names = ids.length > 0 ? ids : [src];
        const id = names.find((id) => !hasMachineStub(system, { id, src }));
        if (id === undefined) continue;
        const place = `${parent.place}/${suggestedName({ id, src })}`;
        const isInvoked = parent.isInvoked && ids.length > 0;
        placed.push({ machine, place, logics: logicsIn(machine), isInvoked });
      }
    }
    return placed;
  });
}
