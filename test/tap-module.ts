/**
 * The module that a compiled test gets when it imports `tap` (see `build/tap.mjs`). A file that
 * runs alone adds its tests to tap's root. In a batch, it adds them to a subtest of its own.
 */
import { t as root, type Test } from 'tap';

export let t: Test = root;
export let test: Test['test'] = root.test;
export { t as default };

/** Makes `parent` the root of the test file that is imported next. */
export function setFileRoot(parent: Test): void {
  t = parent;
  test = parent.test;
}
