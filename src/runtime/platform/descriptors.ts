/**
 * Reserves some of the process's file descriptors for log files, snapshots and peers. A replica
 * that cannot open a file crashes, so the ports turn new clients away before that happens. Only
 * Linux reports the numbers; on other systems no client is refused.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { HAS_PROC } from './system.js';

const RESERVE = { share: 1 / 8, min: 64, max: 512 };
/** Handshakes may use this part of the reserve, so that a client can learn why it is refused. */
const HANDSHAKE_SHARE = 1 / 4;
/** A port always accepts this many clients, even if the process's own files reach the reserve. */
const CLIENTS_MIN = 8;
/** Listing takes about 1 µs per descriptor, so a count is reused for 20 times as long. */
const REUSE_MS_PER_DESCRIPTOR = 0.02;

let usage = { open: 0, limit: Infinity, validUntilMs: 0 };

/** Returns the reason to refuse a new client of a port that has `clientCount` others, if any. */
export function descriptorShortage(clientCount: number): string | undefined {
  if (clientCount < CLIENTS_MIN || usedShareOfReserve() <= 0) return undefined;
  return (
    'too few file descriptors are left for another client: close some clients, or raise the ' +
    "server's limit on open files (ulimit -n, or LimitNOFILE in systemd)"
  );
}

/** Whether the connections that wait for a handshake or a refusal must not become more. */
export function lacksHandshakeDescriptors(): boolean {
  return usedShareOfReserve() > HANDSHAKE_SHARE;
}

/** Between two counts, each call stands for one new connection. */
function usedShareOfReserve(): number {
  if (!HAS_PROC) return 0;
  const nowMs = 1000 * process.uptime();
  if (nowMs < usage.validUntilMs) usage.open++;
  else {
    try {
      const limits = readFileSync('/proc/self/limits', 'utf8');
      const limit = Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Infinity);
      // Since Linux 6.2, the folder's size is the count. Older kernels report 0.
      const open = statSync('/proc/self/fd').size || readdirSync('/proc/self/fd').length;
      usage = { open, limit, validUntilMs: nowMs + open * REUSE_MS_PER_DESCRIPTOR };
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === 'EMFILE' ? 1 : 0;
    }
  }
  const reserve = Math.min(RESERVE.max, Math.max(RESERVE.min, RESERVE.share * usage.limit));
  return 1 - (usage.limit - usage.open) / reserve;
}
