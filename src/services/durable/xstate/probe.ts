/**
 * Checks that a copy of XState has the internals that the adapter uses. A machine does not reveal
 * its version, so the check runs a small machine of the same class.
 */
import type { AnyStateMachine } from 'xstate';
import { messageOf, usage } from '../../../runtime/support/errors.js';
import {
  type Actor,
  childrenOf,
  isRunning,
  newActor,
  nodesOf,
  STOPPED,
  XSTATE_VERSION,
} from '../../../runtime/xstate/internals.js';

const ACTOR_MEMBERS = [
  ...['src', 'logic', 'systemId', 'options', '_parent', '_syncSnapshot', '_snapshot', '_deferred'],
  ...['_initState', '_send', '_stop', 'on', 'mailbox.start', 'mailbox._current'],
  ...['_actorScope.actionExecutor', '_actorScope.defer', '_actorScope.stopChild'],
  ...['_snapshot._nodes', '_snapshot.historyValue', '_snapshot.machine'],
  ...['system.getAll', 'system._set', 'system._unregister', 'system._bookId', 'system._relay'],
  ...['system._sendInspectionEvent', 'system.scheduler.cancelAll'],
];

type MachineClass = new (config: object) => AnyStateMachine;

const supported = new WeakSet<object>();

/** Throws `USAGE` if the adapter cannot run the machine correctly. */
export function checkXState(machine: AnyStateMachine): void {
  const Machine = machine.root.machine.constructor as MachineClass;
  if (supported.has(Machine)) return;
  try {
    probe(Machine);
    probeVersion(Machine);
  } catch (error) {
    throw usage(
      `the machine '${machine.id}' comes from an unsupported version of XState ` +
        `(${messageOf(error)}); run 'npm install xstate@${XSTATE_VERSION}', and check with ` +
        "'npm ls xstate' that no other copy remains",
    );
  }
  supported.add(Machine);
}

function probe(Machine: MachineClass): void {
  const seen = new Set<string>();
  const src = new Machine({ id: 'child', on: { act: { actions: () => seen.add('ran') } } });
  const parent = new Machine({ invoke: { id: 'child', systemId: 'child', src } });
  const root = newActor(parent, {
    id: 'probe',
    inspect: (it) => seen.add(`${it.type} ${it.actorRef.id}`),
  });
  root.subscribe({ error: () => {} });
  root.start();
  // Conclave's copy of XState creates the root, and the machine's copy creates the child.
  const child = childrenOf(root)?.['child'] as Actor;
  for (const path of ACTOR_MEMBERS) expect(has(root, path) && has(child, path), `'${path}'`);
  expect(child.systemId === 'child' && nodesOf(src).has('child'), 'the ids of actors and states');
  child._actorScope.actionExecutor = ({ exec }) => void (exec && seen.add('intercepted'));
  child.send({ type: 'act' });
  expect(seen.has('intercepted') && !seen.has('ran'), 'a way to intercept actions');
  for (const type of ['actor', 'microstep']) {
    expect(seen.has(`@xstate.${type} child`), `the inspection event '${type}'`);
  }
  const wasRunning = isRunning(child);
  root._stop();
  expect(wasRunning && child._processingStatus === STOPPED, "'_processingStatus'");
}

/** The adapter is tested only from `XSTATE_VERSION`. These are the last changes before it. */
function probeVersion(Machine: MachineClass): void {
  const invoke = { id: 'child', src: new Machine({}) };
  const machine = new Machine({ invoke, initial: { target: 'a', meta: 1 }, states: { a: {} } });
  expect(machine.root.initial.meta === 1, "'meta' on initial transitions");
  const root = newActor(machine, { id: 'probe' });
  root.subscribe({ error: () => {} });
  root.start();
  const child = childrenOf(root)['child'] as Actor;
  root.send({ type: 'xstate.error.actor.other' });
  expect(!isRunning(child), 'the fix that stops the children of a failed machine');
}

function has(actor: unknown, path: string): boolean {
  let value = actor;
  for (const name of path.split('.')) {
    if (!(name in Object(value))) return false;
    value = Object(value)[name];
  }
  return true;
}

function expect(isPresent: boolean, what: string): void {
  if (!isPresent) throw new Error(`it lacks ${what}`);
}
