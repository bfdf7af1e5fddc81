/** Loads the module of a user's state machine. */
import { loadModule } from '../../runtime/loader/load.js';
import { hasChanged, type ModuleHash } from '../../runtime/loader/module-hash.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { codeNameOf } from './code-name.js';
import { stateMachineOf, type UserStateMachine } from './plain-machine.js';

/**
 * The module may export an instance instead of a factory, because each replica loads the module in
 * its own thread. Throws `APP` if the module exports no state machine.
 */
export async function loadStateMachine(module: string): Promise<() => UserStateMachine> {
  const exported = await loadModule(module).catch((cause: unknown) => {
    const message = `the state machine ${module} cannot be loaded: ${messageOf(cause)}`;
    throw new ConclaveError('APP', message, { cause });
  });
  return stateMachineOf(exported, module);
}

/** The code that a running state machine began with. */
export interface LoadedCode {
  readonly url: string;
  /** Undefined with a `codeVersion`, by which the user vouches for any edit. */
  readonly hash: ModuleHash | undefined;
}

/** Like `loadStateMachine`, but also throws `APP` if the code has changed since the start. */
export async function loadUnchanged(code: LoadedCode): Promise<() => UserStateMachine> {
  await assertUnchanged(code);
  const create = await loadStateMachine(code.url);
  await assertUnchanged(code);
  return create;
}

export async function assertUnchanged({ url, hash }: LoadedCode): Promise<void> {
  if (hash === undefined || !(await hasChanged(hash))) return;
  throw new ConclaveError(
    'APP',
    `${url} or a file that it imports was edited while the code '${codeNameOf(hash)}' runs, so ` +
      'replicas could disagree: restore the files, or close() all servers and start the new code',
  );
}
