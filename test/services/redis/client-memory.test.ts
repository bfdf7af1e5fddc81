import { test } from 'tap';
import {
  clientBytesMax,
  clientsToEvict,
} from '../../../src/services/redis/clients/client-memory.js';

test('clients: over the total memory limit, the largest clients are disconnected', (t) => {
  const state = {
    collected: undefined,
    watched: [],
    subscribed: undefined,
    uploadBytes: 0,
    textBytes: 0,
  };
  const clients = [5, 40, 0, 30, 20].map((outputBytes) => {
    return { inputBytes: 1, outputBytes, state };
  });
  const gone = (maxBytes: number): readonly number[] => {
    return clientsToEvict(clients, maxBytes).map(({ outputBytes }) => outputBytes);
  };
  t.same(gone(100), []);
  t.same(gone(99), [40]);
  t.same(gone(50), [40, 30]);
  const collected = {
    commands: [],
    sizeBytes: 100,
    isAborted: false,
    hasSideEffects: false,
    usesConnection: false,
  };
  const collecting = {
    inputBytes: 0,
    outputBytes: 0,
    state: { collected, watched: [], subscribed: undefined, uploadBytes: 0, textBytes: 0 },
  };
  const key = new Uint8Array(1000);
  const watching = { ...collecting, state: { ...state, watched: [[key, 1]] as [Uint8Array, 1][] } };
  t.same(clientsToEvict([...clients, collecting, watching], 200), [watching], 'watched keys count');
  t.same(clientsToEvict([...clients, collecting], 199), [collecting], 'so does a transaction');
  const named = { ...collecting, state: { ...state, textBytes: 1000 } };
  t.same(clientsToEvict([...clients, named], 200), [named], 'and names and tracking prefixes');
  t.equal(clientBytesMax(1), 64 * 2 ** 20);
  t.equal(clientBytesMax(2 ** 30), 2 ** 28);
  t.end();
});
