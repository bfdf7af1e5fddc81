// Own process: it replaces the methods of `node:sqlite`.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import sqlite, { DatabaseSync } from 'node:sqlite';
import { type Test, test } from 'tap';
import { installSandbox } from '../../../src/tools/cli/sim-sandbox.js';
import { inSandbox } from '../../../src/tools/sim/user-steps.js';

const attempts: Error[] = [];
installSandbox((error) => attempts.push(error));

const inStep = <T>(work: () => T): T => inSandbox({ what: 'a step' }, work);
const SCHEMA = "CREATE TABLE carts (id PRIMARY KEY); INSERT INTO carts VALUES ('A'), ('B')";
const PURGE = 'DELETE FROM carts RETURNING id';
const countOf = (database: DatabaseSync): number =>
  database.prepare('SELECT * FROM carts').all().length;

function open(t: Test, path: string): DatabaseSync {
  const database = new DatabaseSync(path);
  t.teardown(() => database.close());
  return database;
}

/** Opens a database as a module does while it loads. */
function shopIn(t: Test) {
  const opened: DatabaseSync[] = [];
  // Windows cannot remove the folder while a file is open.
  t.teardown(() => {
    for (const it of opened) it.close();
  });
  const path = join(t.testdir(), 'shop.db');
  const connect = (): DatabaseSync => opened[opened.push(new DatabaseSync(path)) - 1] as never;
  const database = connect();
  database.exec(SCHEMA);
  return { path, database, connect };
}

test('sandbox: a step cannot change a database file, and each attempt is reported', async (t) => {
  const { path, database, connect } = shopIn(t);
  const purge = database.prepare(PURGE);
  const tags = database.createTagStore();
  const remove = (id: string): unknown => tags.run`DELETE FROM carts WHERE id = ${id}`;
  remove('none');
  const memory = open(t, ':memory:');
  memory.exec(SCHEMA);
  const session = memory.createSession();
  memory.exec(PURGE);
  const attaching = open(t, ':memory:');
  const writes = [
    () => database.exec(PURGE),
    () => database.exec('DROP TABLE carts'),
    () => database.exec('PRAGMA user_version = 2'),
    () => database.exec('VACUUM'),
    () => database.prepare(PURGE).run(),
    () => database.applyChangeset(session.changeset()),
    () => purge.run(),
    () => purge.get(),
    () => purge.all(),
    () => [...purge.iterate()],
    () => remove('A'),
    () => connect().exec(PURGE),
    () => {
      database.close();
      database.open();
      database.exec(PURGE);
    },
    () => attaching.exec(`ATTACH '${path}' AS shop; DELETE FROM shop.carts`),
    () => attaching.exec(`VACUUM INTO '${path}.copy'`),
    () => sqlite.backup(memory, path),
  ];
  const bytes = readFileSync(path);
  for (const write of writes) {
    t.throws(() => inStep<unknown>(write), /a step \w+ a database file/, String(write));
    t.equal(attempts.splice(0).length, 1, String(write));
  }
  inStep(() => database.exec('PRAGMA journal_mode = WAL'));
  t.same([readFileSync(path).equals(bytes), existsSync(`${path}.copy`)], [true, false]);
});

test('sandbox: a step may read a file, and change a database in memory', async (t) => {
  const { database } = shopIn(t);
  const select = database.prepare('SELECT * FROM carts');
  const memory = open(t, ':memory:');
  inStep(() => {
    t.same([countOf(database), [...select.iterate()].length], [2, 2]);
    memory.exec(`${SCHEMA}; ATTACH ':memory:' AS other; DELETE FROM carts WHERE id = 'A'; VACUUM`);
    t.equal(countOf(memory), 1);
  });
  t.same(attempts, []);
});

test("sandbox: after a step, a stub may write, unless the module's own pragma forbids it", async (t) => {
  const { database, connect } = shopIn(t);
  const reader = connect();
  reader.exec('PRAGMA query_only = true');
  inStep(() => [countOf(database), countOf(reader)]);
  t.throws(() => reader.exec(PURGE), /readonly/);
  database.exec(PURGE);
  t.same([countOf(database), attempts], [0, []]);
});
