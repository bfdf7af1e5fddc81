/** Refuses the stored states whose children would be lost or misread under the running code. */
import type { AnyStateMachine } from 'xstate';
import { isMachine, kindOf } from '../../../runtime/xstate/internals.js';
import type { SystemActor } from '../define.js';
import { logicOf } from '../logics.js';
import { type ActorRecord, type Invoke, treeMismatchOf } from '../storage/records.js';
import { type ChildMachineRecord, childRecordsOf } from '../storage/tree-records.js';
import { type Migrated, type Misfit, versionText } from './migration.js';

const REMEDY = 'Run the code that wrote it until its children have stopped';

/** Returns undefined if all children can continue as they are stored. */
export function misfitOfChildren(record: ActorRecord, spec: SystemActor): Misfit | undefined {
  const { machine, migrate } = spec;
  const problem =
    treeMismatchOf(record, machine) ??
    (migrate !== undefined || record.isBinding ? otherVersionIn(record, machine) : undefined) ??
    (record.invokes.length > 0 ? childAmong(keptInvokesOf(record, machine), machine) : undefined);
  return problem === undefined ? undefined : { problem, remedy: REMEDY };
}

/** A migration neither keeps nor starts children. */
export function misfitOfMigratedChildren(
  { tree }: ActorRecord,
  { invokes }: Migrated,
  machine: AnyStateMachine,
): Misfit | undefined {
  const problem = tree
    ? 'it has children, which migrate cannot convert'
    : childAmong(invokes, machine);
  return problem === undefined ? undefined : { problem, remedy: REMEDY };
}

function otherVersionIn({ tree }: ActorRecord, machine: AnyStateMachine): string | undefined {
  for (const { path, phase, logic, state } of tree ? childRecordsOf(tree, machine) : []) {
    const { version } = state as ChildMachineRecord;
    if (phase !== 'running' || !isMachine(logic) || logic.version === version) continue;
    return `its child '${path.join('/')}' has ${versionText(version)}`;
  }
  return undefined;
}

function keptInvokesOf({ invokes }: ActorRecord, machine: AnyStateMachine): Invoke[] {
  return invokes.filter((it) => logicOf(machine, it) !== undefined);
}

/** An invoke runs outside the step, which is right only for a promise, callback or observable. */
function childAmong(invokes: readonly Invoke[], machine: AnyStateMachine): string | undefined {
  const found = invokes.find((it) => kindOf(logicOf(machine, it) as never) !== 'job');
  return found && `the invoke '${found.id}' is a child machine or a reducer now`;
}
