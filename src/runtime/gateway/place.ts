/** Parses server addresses: `HOST:PORT`, `HOST` or `[IPV6]:PORT`. */
import { ConclaveError } from '../support/errors.js';
import type { Place } from './transport.js';

/** The default peer port. It is below 32768, outside the range of ephemeral ports. */
export const PEER_PORT = 6370;
const BRACKETS = /^\[([^\]]*)\](?::(\d+))?$/;
const PLAIN = /^([^:\s[\]]+)(?::(\d+))?$/;

/** Uses `defaultPort` if the text has no port. Throws `USAGE` if it is not an address. */
export function parsePlace(text: string, defaultPort = PEER_PORT): Place {
  if (isIPv6(text)) return { host: text, port: defaultPort };
  const [, host, digits] = BRACKETS.exec(text) ?? PLAIN.exec(text) ?? [];
  const port = digits === undefined ? defaultPort : Number(digits);
  if (host !== undefined && port <= 65_535) return { host, port };
  throw new ConclaveError('USAGE', `'${text}' is not a valid HOST:PORT`);
}

/** Formats an address as a normalized `HOST:PORT`. */
export function placeText({ host, port }: Place): string {
  const plain = host.toLowerCase();
  return `${plain.includes(':') ? `[${plain}]` : plain}:${port}`;
}

/** Avoids `node:net`, because this file is bundled into the visualizer with the simulator. */
function isIPv6(text: string): boolean {
  const address = text.replace(/%[\w.-]+$/, '');
  return /^[\da-f:.]*:[\da-f:.]*$/i.test(address) && URL.canParse(`http://[${address}]/`);
}

/** Whether only processes on this machine can reach the host. */
export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || /^127(\.\d{1,3}){3}$/.test(host);
}
