/** The injected bugs of the scenario `links`. They change a driver's records, or send early. */
import type { RouterPort } from '../../../../actors/ports.js';
import { encodeControl, packetFrame } from '../../../services/system/messaging/frames.js';
import { numberAt, ROW, rowsOf } from '../../../services/system/storage/link-rows.js';
import {
  decodeRow,
  HAS_EARLIER,
  HAS_LATER,
  type Row,
} from '../../../services/system/storage/rows.js';

export interface LinkBug {
  readonly what: string;
  readonly caughtBy: readonly string[];
  /** Replaces the records that a start reads. `owner` is the name of the actor or the family. */
  recover?(owner: string, records: readonly Uint8Array[]): readonly Uint8Array[];
  /** Called for each row that the driver writes, before it is on disk. */
  onWrite?(row: Row, router: RouterPort): void;
}

/** Drops the records with one kind of row, and leaves each other write whole. */
function forgets(kind: (typeof ROW)[keyof typeof ROW]): Required<LinkBug>['recover'] {
  return (owner, records) =>
    records.map((record) => {
      const row = decodeRow(owner, record);
      // A record without its value deletes the row.
      return rowsOf(kind, [row]).length > 0
        ? record.subarray(0, record.length - row[1].length)
        : record;
    });
}

export const LINK_BUGS: Readonly<Record<string, LinkBug>> = {
  'forgets-packets': {
    what: 'a restarted sender has lost its unacknowledged packets',
    caughtBy: ['links.order', 'links.gap', 'L33'],
    recover: forgets(ROW.packet),
  },
  'forgets-last-number': {
    what: 'a restarted sender has lost the number of its last message',
    caughtBy: ['links.gap'],
    recover: forgets(ROW.sent),
  },
  'forgets-position': {
    what: 'a restarted receiver has lost its positions',
    caughtBy: ['links.once'],
    recover: forgets(ROW.position),
  },
  'forgets-held-messages': {
    what: 'a restarted partition has lost the messages for its failed members',
    caughtBy: ['links.order', 'L33'],
    recover: forgets(ROW.held),
  },
  'forgets-dead-letters': {
    what: 'a restarted receiver has lost its dead letters',
    caughtBy: ['L33'],
    recover: forgets(ROW.letter),
  },
  'forgets-attempts': {
    what: 'a restarted receiver does not know which messages it has tried before',
    caughtBy: ['links.poison'],
    recover: forgets(ROW.attempt),
  },
  'keeps-torn-write': {
    what: 'a start applies the records of an incomplete write',
    caughtBy: ['links.once', 'links.order'],
    recover: (_, records) =>
      records.map((it) => it.with(0, (it[0] as number) & ~(HAS_EARLIER | HAS_LATER))),
  },
  'acknowledges-before-write': {
    what: 'a receiver acknowledges messages before their steps are durable',
    caughtBy: ['links.order', 'links.gap', 'L33'],
    onWrite: (row, router) => {
      for (const { name, value } of rowsOf(ROW.position, [row])) {
        const position = numberAt(value);
        const payload = encodeControl({ kind: 'ack', position, received: position });
        router.send({ to: name, kind: 'custom', payload });
      }
    },
  },
  'sends-before-write': {
    what: 'a sender sends a packet before its step is durable',
    caughtBy: ['links.once'],
    onWrite: (row, router) => {
      for (const { name, value } of rowsOf(ROW.packet, [row])) {
        if (value.length > 0)
          router.send({ to: name, kind: 'custom', payload: packetFrame(value, 0) });
      }
    },
  },
};
