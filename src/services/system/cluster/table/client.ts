/** A server's requests to the replicated table. */
import { ByteReader } from '../../../../../actors/codec/bytes.js';
import { getOrAdd } from '../../../../../actors/get-or-add.js';
import type { Address } from '../../../../../actors/ports.js';
import type { EventLoop } from '../../../../runtime/support/event-loop.js';
import {
  type Control,
  type ControlResult,
  decodeJson,
  encodeJson,
  PAGE,
  sectionsIn,
  type TableRows,
} from './protocol.js';

/** Ends the wait for a request. A command may still take effect. */
export type Cancel = () => void;

/**
 * Repeats a request until it has a result, so the table may get several copies, also late ones.
 * Never calls `done` at once, or after the cancellation. The result may be a short-lived view.
 */
export type TableRequest = (
  kind: 'plain' | 'read',
  bytes: Uint8Array,
  done: (result: Uint8Array) => void,
) => Cancel;

export class TableClient {
  readonly request: TableRequest;
  readonly #loop: EventLoop;

  constructor(request: TableRequest, loop: EventLoop) {
    this.request = request;
    this.#loop = loop;
  }

  control(control: Control, done: (state: ControlResult) => void): Cancel {
    return this.request('plain', encodeJson(control), (it) => done(decodeJson<ControlResult>(it)));
  }

  /** Reads the rows of one driver, or of all, as they were at one moment after this call. */
  readRows(driver: Address | null, done: (rows: TableRows) => void, onPage?: () => void): Cancel {
    let cancel: Cancel;
    const read = (reader: number, page: number, rows: TableRows, firstMoment?: string): void => {
      cancel = this.request('read', encodeJson({ reader, page, driver }), (result) => {
        const fields = new ByteReader(result);
        const kind = fields.u8();
        const moment = fields.text();
        onPage?.();
        if (kind === PAGE.lost || moment !== (firstMoment ?? moment)) {
          begin();
          return;
        }
        for (const [name, section] of sectionsIn(fields.rest())) {
          getOrAdd(rows, name, () => []).push(new Uint8Array(section));
        }
        if (kind === PAGE.last) done(rows);
        else read(reader, page + 1, rows, moment);
      });
    };
    const begin = (): void => read(randomId(this.#loop), 0, new Map());
    begin();
    return () => cancel();
  }
}

/** A random integer of 52 bits. */
export function randomId(loop: EventLoop): number {
  return (loop.random() >>> 12) * 2 ** 32 + loop.random();
}
