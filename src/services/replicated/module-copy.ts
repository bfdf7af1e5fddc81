/** Runs in the thread that holds the separate copy of a user's module; see `CopyThread`. */
import { type LoadedCode, loadUnchanged } from './load-machine.js';
import { initialOf, RestoreCheck, type Sample } from './snapshot-check.js';

/** Without a sample, the task only loads the module. */
export interface CopyTask {
  readonly code: LoadedCode;
  readonly sample?: Sample | undefined;
}

let check: RestoreCheck | undefined;

/** Resolves with the problem of the sample, or with null. */
export default async function run({ code, sample }: CopyTask): Promise<string | null> {
  if (check === undefined) {
    const create = await loadUnchanged(code);
    check = new RestoreCheck(create, initialOf(create()));
  }
  // The reset also frees the memory of the restored state.
  return sample === undefined ? null : (check.problemOf(sample) ?? check.reset());
}
