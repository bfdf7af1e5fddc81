import { test } from 'tap';
import { bundle, bundleOfActors } from '../src/platform/bundle.js';

const source = (place: string): string => new URL(`../src/${place}`, import.meta.url).href;

test('bundle: threads that load something of a user see the classes of the package', (t) => {
  const own = source('redis/redis-group.js');
  const user = new URL('./fixtures/echo-actor.js', import.meta.url).href;
  t.equal(bundleOfActors([user]), undefined);
  t.equal(bundleOfActors([own, user]), undefined);
  t.equal(bundleOfActors([source('rsm/user-replica.js')]), undefined, 'it imports a user module');
  t.equal(bundleOfActors([own, own]), bundle('redis-redis-group'));
  t.end();
});

test('bundle: each of the product has what its thread begins with', {
  skip: isBuilt(),
}, async (t) => {
  for (const name of ['kv-kv-group', 'kv-kv-replica', 'redis-port-thread', 'redis-redis-group']) {
    const { default: loaded } = await import(bundle(name) as string);
    t.type(loaded.default ?? loaded, 'function', name);
  }
});

/** The compiler alone makes none. */
function isBuilt(): string | false {
  return bundle('serve') === undefined ? 'npm run build makes the bundles' : false;
}
