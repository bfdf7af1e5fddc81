/** Machines of many shapes. Each function takes the number of states. */
import { type AnyStateMachine, createMachine } from 'xstate';

type Config = Readonly<Record<string, unknown>>;

export function machineOf(id: string, config: Config): AnyStateMachine {
  return createMachine({ id, ...config } as never);
}

function numbered(prefix: string, count: number, make: (at: number) => unknown): Config {
  return Object.fromEntries(Array.from({ length: count }, (_, at) => [prefix + at, make(at)]));
}

function flat(count: number, on: (at: number) => Config): Config {
  return { initial: 's0', states: numbered('s', count, (at) => ({ on: on(at) })) };
}

function nested(depth: number, count: number): Config {
  if (count < 2) return {};
  const inner = { ...nested(depth + 1, count - 2), id: `level${depth}` };
  const idle = { on: { ENTER: 'inner', [`UP${depth}`]: `#level${Math.floor(depth / 2)}` } };
  return { initial: 'idle', on: { [`RESET${depth}`]: '.idle' }, states: { idle, inner } };
}

export const SHAPES = {
  wizard: (count) => ({
    initial: 'step0',
    states: {
      ...numbered('step', count - 2, (at) => ({
        on: {
          NEXT: at === count - 3 ? 'done' : `step${at + 1}`,
          ...(at > 0 && { BACK: `step${at - 1}` }),
          CANCEL: 'cancelled',
        },
      })),
      done: { type: 'final' },
      cancelled: { type: 'final' },
    },
  }),
  chain: (count) => flat(count, (at) => (at + 1 < count ? { NEXT: `s${at + 1}` } : {})),
  star: (count) =>
    flat(count, (at) => (at > 0 ? { HOME: 's0' } : numbered('GO', count, (to) => `s${to}`))),
  tree: (count) =>
    flat(count, (at) =>
      2 * at + 2 < count ? { YES: `s${2 * at + 1}`, NO: `s${2 * at + 2}` } : {},
    ),
  tangle: (count) =>
    flat(count, (at) => numbered('E', 3, (n) => `s${(at * 7 ** n + n + 1) % count}`)),
  dense: (count) => flat(count, (at) => numbered(`E${at}_`, 40, (n) => `s${(at + 7 * n) % count}`)),
  menu: (count) => ({ ...flat(count, () => ({})), on: numbered('GO', count, (to) => `.s${to}`) }),
  nested: (count) => nested(0, count),
  regions: (count) => ({
    type: 'parallel',
    states: numbered('region', count / 4, () => flat(3, (at) => ({ NEXT: `s${(at + 1) % 3}` }))),
  }),
  wordy: (count) =>
    flat(count, (at) => ({
      [`${'the customer has confirmed the address '.repeat(4)}${at}`]: `s${(at + 1) % count}`,
      [`${'UNBROKEN_'.repeat(20)}${at}`]: `s${(at + 3) % count}`,
    })),
} satisfies Readonly<Record<string, (count: number) => Config>>;

function supplier(name: string): Config {
  const onDone = [{ guard: `hasRecent${name}Quote`, target: 'QuoteReceived' }, 'RequestingQuote'];
  const received = { target: 'QuoteReceived', actions: `store${name}Quote` };
  return {
    initial: 'LookingForCachedQuote',
    states: {
      LookingForCachedQuote: { invoke: { src: 'readQuoteCache', onDone, onError: 'QuoteFailed' } },
      RequestingQuote: { invoke: { src: 'askSupplier', onDone: received, onError: 'QuoteFailed' } },
      QuoteReceived: { type: 'final' },
      QuoteFailed: { type: 'final' },
    },
  };
}

/** A workflow with long names, in which one step has three parallel regions. */
export const trip = machineOf('trip', {
  initial: 'planning',
  states: {
    planning: {
      initial: 'Choosing Destination',
      states: {
        'Choosing Destination': { id: 'start', on: { Search: 'Validating Travellers' } },
        'Validating Travellers': {
          invoke: { src: 'validateTravellers', onDone: 'CollectingQuotes', onError: '#start' },
        },
        CollectingQuotes: {
          type: 'parallel',
          states: { Flight: supplier('Flight'), Hotel: supplier('Hotel'), Car: supplier('Car') },
          onDone: [{ guard: 'hasAllQuotes', target: 'PreparingPackageOffers' }, '#start'],
        },
        PreparingPackageOffers: {
          initial: 'ComputingTotalPrice',
          onDone: '#trip.Booked',
          states: {
            ComputingTotalPrice: {
              invoke: { src: 'computeTotalPrice', onDone: 'ApplyingDiscounts', onError: '#start' },
            },
            ApplyingDiscounts: {
              invoke: { src: 'findLoyaltyDiscounts', onDone: 'OffersSent', onError: '#start' },
            },
            OffersSent: { type: 'final', entry: ['emailCustomer', 'notifyAgent'] },
          },
        },
      },
    },
    Booked: { type: 'final' },
  },
});
