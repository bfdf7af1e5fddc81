/**
 * The part of `sim-sandbox.ts` for `node:sqlite`, which writes its files without `node:fs`. During
 * a step, a connection to a file has `PRAGMA query_only`, so SQLite itself detects each write.
 * A step may change a database in memory.
 */
import type { DatabaseSync } from 'node:sqlite';
import { Patches } from '../../runtime/globals/patches.js';

export interface StepRule {
  isInStep(): boolean;
  /** Reports the attempt, and throws. */
  refuse(deed: string): never;
}

/** The methods of a connection, a statement, a tag store and an iterator that run SQL. */
const SQL_METHODS = ['exec', 'applyChangeset', 'run', 'get', 'all', 'next'];
/** These methods return an object that runs SQL. */
const SQL_FACTORIES = ['prepare', 'createTagStore', 'iterate'];
const SQLITE_READONLY = 8;
const DEED = 'changes a database file';

export function forbidDatabaseChanges(rule: StepRule): void {
  // Bun has no such module.
  const sqlite = process.getBuiltinModule('node:sqlite');
  if (sqlite === undefined) return;
  const { prototype } = sqlite.DatabaseSync;
  const { exec, prepare, setAuthorizer } = prototype;
  const { SQLITE_ATTACH, SQLITE_PRAGMA, SQLITE_IGNORE, SQLITE_OK } = sqlite.constants;
  /** For each connection, whether a step used it last, and whether this file has locked it. */
  const states = new WeakMap<DatabaseSync, { isInStep: boolean; isLocked: boolean }>();

  /** `query_only` does not cover a file that a step attaches, nor the journal mode of a file. */
  const authorize = (action: number, name: string | null, value: string | null): number => {
    if (!rule.isInStep()) return SQLITE_OK;
    if (action === SQLITE_ATTACH && name !== '' && name !== ':memory:') {
      rule.refuse('attaches a database file');
    }
    const isPragma = action === SQLITE_PRAGMA && value !== null;
    return isPragma && name?.toLowerCase() === 'journal_mode' ? SQLITE_IGNORE : SQLITE_OK;
  };
  const updateLock = (database: DatabaseSync): void => {
    const before = states.get(database);
    const isInStep = rule.isInStep();
    if (!database.isOpen || before?.isInStep === isInStep) return;
    if (before === undefined) setAuthorizer.call(database, authorize);
    const rowsOf = (pragma: string) => prepare.call(database, `PRAGMA ${pragma}`).all();
    const isLocked =
      isInStep &&
      rowsOf('database_list').some((row) => Object.values(row)[2] !== '') &&
      rowsOf('query_only').every((row) => !Object.values(row)[0]);
    if (isLocked || before?.isLocked) exec.call(database, `PRAGMA query_only = ${isLocked}`);
    states.set(database, { isInStep, isLocked });
  };
  const guard = (owner: object, connection?: DatabaseSync): object => {
    // The module's own authorizer must replace `authorize`, and not the reverse.
    for (const name of [...SQL_METHODS, ...SQL_FACTORIES, 'setAuthorizer']) {
      new Patches().intercept(owner, name, (real, self, given) => {
        const database: DatabaseSync = connection ?? self;
        updateLock(database);
        try {
          const result = Reflect.apply(real, self, given);
          return SQL_FACTORIES.includes(name) ? guard(result, database) : result;
        } catch (error) {
          const isWrite = Object(error).errcode === SQLITE_READONLY;
          if (isWrite && states.get(database)?.isLocked) rule.refuse(DEED);
          throw error;
        }
      });
    }
    return owner;
  };
  guard(prototype);
  const patches = new Patches();
  patches.intercept(prototype, 'close', (real, self, given) => {
    states.delete(self);
    return Reflect.apply(real, self, given);
  });
  patches.intercept(sqlite, 'backup', (real, self, given) => {
    return rule.isInStep() ? rule.refuse(DEED) : Reflect.apply(real, self, given);
  });
}
