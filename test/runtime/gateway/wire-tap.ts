/** A proxy between two servers that a test can disconnect or make drop all traffic. */
import { connect, createServer, type Socket } from 'node:net';
import type { Test } from 'tap';
import { listening } from '../../cut-streams.js';

export interface WireTap {
  /** Leads to the port that it was made for. */
  readonly port: number;
  /** True blocks all traffic without closing connections. False closes the stalled connections. */
  silence(isSilent: boolean): void;
  /** Blocks the traffic from the port, until the next call of `silence`. */
  dropReplies(): void;
  /** Ends all connections. */
  cut(): void;
  /** Towards the port, on a poor link. */
  passedBytes(): number;
}

/** All connections share it, and are cut whenever `cutBytes` more have passed. */
export interface PoorLink {
  readonly bytesPerSecond: number;
  readonly cutBytes: number;
}

export async function wireTap(t: Test, port: number, link?: PoorLink): Promise<WireTap> {
  const pairs = new Set<readonly [Socket, Socket]>();
  let isSilent = false;
  let dropsReplies = false;
  let passedBytes = 0;
  let freeAt = 0;
  const crawl = (from: Socket, to: Socket, bytes: Buffer, poor: PoorLink): void => {
    const now = performance.now();
    freeAt = Math.max(now, freeAt) + (1000 * bytes.length) / poor.bytesPerSecond;
    from.pause();
    setTimeout(() => {
      passedBytes += bytes.length;
      if (passedBytes % poor.cutBytes < bytes.length) cut();
      else to.write(bytes);
      from.resume();
    }, freeAt - now);
  };
  const server = createServer((near) => {
    const far = connect({ port, host: '127.0.0.1', noDelay: true });
    const pair = [near, far] as const;
    pairs.add(pair);
    for (const [from, to] of [pair, [far, near] as const]) {
      from.on('data', (bytes: Buffer) => {
        if (isSilent || (dropsReplies && from === far)) return;
        if (link !== undefined && from === near) crawl(from, to, bytes, link);
        else to.write(bytes);
      });
      from.on('error', () => {});
      from.on('close', () => {
        pairs.delete(pair);
        if (!isSilent) to.destroy();
      });
    }
  });
  const cut = (): void => {
    for (const [near, far] of pairs) {
      near.destroy();
      far.destroy();
    }
  };
  t.teardown(cut);
  return {
    port: await listening(t, server),
    cut,
    passedBytes: () => passedBytes,
    dropReplies: () => {
      dropsReplies = true;
    },
    silence: (on) => {
      dropsReplies = false;
      isSilent = on;
      if (!on) cut();
    },
  };
}
