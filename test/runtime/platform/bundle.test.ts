import { test } from 'tap';
import { bundleOfActors } from '../../../src/runtime/platform/bundle.js';

const source = (place: string): string => new URL(`../../../src/${place}`, import.meta.url).href;

test("bundle: threads that load user modules share the package's classes", (t) => {
  const own = source('services/kv/kv-replica.js');
  const user = new URL('../../fixtures/echo-actor.js', import.meta.url).href;
  t.equal(bundleOfActors([user]), undefined);
  t.equal(bundleOfActors([own, user]), undefined);
  t.equal(
    bundleOfActors([source('services/replicated/user-replica.js')]),
    undefined,
    'it imports a user module',
  );
  t.match(bundleOfActors([own, own]), /bundles\/actors\.cjs$/);
  t.match(bundleOfActors([]), /bundles\/actors\.cjs$/);
  t.match(bundleOfActors([source('services/system/thread.js')]), /bundles\/system\.cjs$/);
  t.end();
});
