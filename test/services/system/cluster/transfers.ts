/** A bank for the servers of `processes.ts`, and a load of transfers whose balances are known. */
import { isJoint } from '../../../../machines/raft/configuration.js';
import type { StoreReport } from '../../../../src/store/topology/shard-admin.js';
import { until } from '../../../until.js';
import type { Server } from './processes.js';

export const BANK = `const add = (sign) =>
  assign({ balance: ({ context, event }) => context.balance + sign * event.amount });
const credit = sendTo(
  ({ event }) => member('account', event.to),
  ({ event }) => ({ type: 'credit', amount: event.amount }),
);
const machine = createMachine({
  context: { balance: 0, credits: 0 },
  on: {
    pay: { actions: [add(-1), credit] },
    credit: { actions: [add(1), assign({ credits: ({ context }) => context.credits + 1 })] },
  },
});
export default defineSystem({ actors: {}, families: { account: { machine, persist: true } } });`;

const ACCOUNTS = 5;

interface Account {
  balance: number;
  credits: number;
}

/** Sums the transfers that the servers have acknowledged. */
export class Transfers {
  readonly expected: Account[] = Array.from({ length: ACCOUNTS }, () => ({
    balance: 0,
    credits: 0,
  }));

  /** Starts one caller per account. A rejection other than `full` makes `stop` reject. */
  start(server: Server): Promise<void> {
    return server.run(({ system, notes, FOREVER }, accounts) => {
      Object.assign(notes, { paid: [], isPaying: true });
      const pay = async (from: number) => {
        for (let amount = 1; notes.isPaying; amount++) {
          const to = (from + 1 + (amount % (accounts - 1))) % accounts;
          const event = { type: 'pay', to: `${to}`, amount: amount + from };
          try {
            await system.families.account.get(`${from}`).send(event, FOREVER);
            notes.paid.push([from, to, event.amount]);
          } catch (error) {
            notes.refusal = error;
            if ((error as { reason?: string }).reason !== 'full') throw error;
          }
          await new Promise((resolve) => setTimeout(resolve, 10));
        }
      };
      notes.paying = Promise.all(Array.from({ length: accounts }, (_, from) => pay(from)));
      notes.paying.catch(() => {});
    }, ACCOUNTS);
  }

  /** Resolves when the server has acknowledged further transfers. */
  async progress(server: Server): Promise<void> {
    const count = () => server.run(({ notes }) => notes.paid.length);
    const before = await count();
    await until(async () => (await count()) > before + 2 * ACCOUNTS);
  }

  /** Waits for the server's pending transfers, and records all that it has acknowledged. */
  async stop(server: Server): Promise<void> {
    const paid: [number, number, number][] = await server.run(async ({ notes }) => {
      notes.isPaying = false;
      await notes.paying;
      return notes.paid;
    });
    for (const [from, to, amount] of paid) {
      (this.expected[from] as Account).balance -= amount;
      (this.expected[to] as Account).balance += amount;
      (this.expected[to] as Account).credits++;
    }
  }

  /** Reads the accounts once the credits have arrived. Call `stop` for all servers first. */
  async accountsOn(server: Server): Promise<Account[]> {
    const creditsOf = (accounts: Account[]) => accounts.reduce((sum, it) => sum + it.credits, 0);
    let found: Account[] = [];
    await until(async () => {
      found = await server.run(({ system, FOREVER }, length) => {
        const read = async (key: number) =>
          (await system.families.account.get(`${key}`).getSnapshot(FOREVER)).context;
        return Promise.all(Array.from({ length }, (_, key) => read(key)));
      }, ACCOUNTS);
      return creditsOf(found) >= creditsOf(this.expected);
    });
    return found;
  }
}

/**
 * The servers of the voters, such as `abc`. Undefined unless all running replicas of the controller
 * and of the table's group report the same servers, and no membership change.
 */
export async function holdersOn(server: Server): Promise<string | undefined> {
  const { controller, groups }: StoreReport = await server.run(({ system }) =>
    system.admin().status(),
  );
  const replicas = [controller, ...groups].flatMap((group) => group.replicas);
  const views = replicas.flatMap(({ status }) => {
    if (status === null) return [];
    if (isJoint(status.configuration)) return [undefined];
    const homes = status.configuration.voters.map((node) => node.split('@')[1]);
    return [homes.toSorted().join('')];
  });
  return new Set(views).size === 1 ? views[0] : undefined;
}

/** The number of replicas of the controller and of the table's group together. */
export function replicaCountOn(server: Server): Promise<number> {
  return server.run(async ({ system }) => {
    const servers: { replicas: string[] }[] = await system.admin().servers();
    return servers.flatMap(({ replicas }) => replicas).length;
  });
}
