/** The module of the scenario `replicated-system`: accounts that transfer money to each other. */
import {
  type AnyStateMachine,
  createMachine,
  enqueueActions,
  fromCallback,
  fromPromise,
  sendTo,
} from 'xstate';
import type { Address } from '../../../../actors/ports.js';
import type { SystemDefinition } from '../../../services/system/define.js';
import { memberAddress, threadNames } from '../../../services/system/messaging/addresses.js';
import { creatingPeer, peer, sender, senderOf } from '../../../services/system/messaging/peers.js';
import { readRecord } from '../../../services/system/storage/records.js';

export const ACCOUNTS = ['bank', ...[...'abce'].map((key) => memberAddress('account', key))];

export interface Account {
  /** Each account starts at 0, and may be overdrawn. */
  readonly balance: number;
  /** The id of each transfer from this account, and the negated id of each one to it. */
  readonly history: readonly number[];
}

const NEW_ACCOUNT: Account = { balance: 0, history: [] };

interface Transfer {
  readonly type: 'transfer' | 'credit';
  readonly id: number;
  readonly to: Address;
  readonly amount: number;
  /** A timer delays the credit by this time. */
  readonly delayMs: number;
  readonly wantsReply: boolean;
}

/** A `statement` changes no state. An account passes a `referral` to the bank, which replies. */
export type BankEvent = Transfer | { readonly type: 'statement' | 'referral'; readonly id: number };
type AccountEvent = BankEvent | { readonly type: 'referred'; readonly caller: Address };

/** A reply, an emitted event, or an event for the callback. */
export interface Statement {
  readonly type: 'statement';
  /** The length of the account's history. */
  readonly length: number;
}

/** With `hasFeed`, each booking also goes to the callback. */
function booking({ hasFeed }: { hasFeed: boolean }) {
  return enqueueActions<Account, AccountEvent, undefined>(({ context, event, enqueue }) => {
    const { type, id, to, amount, delayMs, wantsReply } = event as Transfer;
    const sign = type === 'transfer' ? 1 : -1;
    const history = [...context.history, sign * id];
    const statement = statementOf({ history });
    enqueue.assign({ balance: context.balance - sign * amount, history });
    enqueue.emit(statement as never);
    if (hasFeed) enqueue.sendTo('feed', statement);
    if (type === 'credit') return;
    const options = delayMs > 0 ? { delay: delayMs } : {};
    enqueue.sendTo(creatingPeer(to), { ...event, type: 'credit' }, options);
    if (wantsReply) enqueue.sendTo(sender, statement);
  });
}

/** The host runs the invokes in virtual time, and never calls their functions. */
const unused = (() => {}) as never;

function accountMachine({ hasFeed }: { hasFeed: boolean }): AnyStateMachine {
  const book = booking({ hasFeed });
  const machine = createMachine({
    id: 'account',
    types: {} as { context: Account; events: AccountEvent },
    context: NEW_ACCOUNT,
    invoke: hasFeed ? [{ id: 'feed', src: fromCallback(unused) }] : [],
    initial: 'idle',
    states: {
      idle: { on: { transfer: { target: 'auditing', actions: book } } },
      auditing: {
        invoke: {
          id: 'audit',
          src: fromPromise(unused),
          input: ({ context }) => statementOf(context),
          onDone: 'resting',
        },
      },
      resting: { after: { 200: 'idle' } },
    },
    on: {
      transfer: { actions: book },
      credit: { actions: book },
      statement: { actions: sendTo(sender, ({ context }) => statementOf(context)) },
      referral: {
        actions: sendTo(peer('bank'), ({ event }) => ({
          type: 'referred',
          caller: senderOf(event),
        })),
      },
      referred: {
        actions: sendTo(
          ({ event }) => peer(event.caller),
          ({ context }) => statementOf(context),
        ),
      },
    },
  });
  return machine;
}

/** Only the named actor has a callback, because a member with one would never be idle. */
export const SPECS = {
  bank: { machine: accountMachine({ hasFeed: true }), persist: true },
  account: { machine: accountMachine({ hasFeed: false }), persist: true },
};
export const BANK = {
  actors: { bank: SPECS.bank },
  families: { account: SPECS.account },
} as SystemDefinition;
export const NAMES = threadNames(BANK, '');

export function statementOf({ history }: Pick<Account, 'history'>): Statement {
  return { type: 'statement', length: history.length };
}

/** An absent member has no record. */
export function accountIn(record: Uint8Array | undefined): Account & { readonly isIdle: boolean } {
  if (record === undefined) return { ...NEW_ACCOUNT, isIdle: true };
  const { context, value } = readRecord(record);
  return { ...(context as Account), isIdle: value === 'idle' };
}
