/** Loads the module of a user's state machine. */
import { importOrCompile } from '../../runtime/loader/load.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { stateMachineOf, type UserStateMachine } from './plain-machine.js';

/**
 * The module may export an instance instead of a factory, because each replica loads the module in
 * its own thread. Throws `APP` if the module exports no state machine.
 */
export async function loadStateMachine(module: string): Promise<() => UserStateMachine> {
  const exported = await importOrCompile(module).catch((cause: unknown) => {
    const message = `the state machine ${module} cannot be loaded: ${messageOf(cause)}`;
    throw new ConclaveError('APP', message, { cause });
  });
  return stateMachineOf(exported, module);
}
