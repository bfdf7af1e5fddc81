/** Matches loopback hosts, which only this machine can reach. */

const LOOPBACK = /^(127\.\d+\.\d+\.\d+|::1|localhost)$/;

export function isLoopback(host: string): boolean {
  return LOOPBACK.test(host);
}

/** Normalizes a host for use with a socket: `[::1]` becomes `::1`. */
export function plainHost(host: string): string {
  const inner = host.replace(/^\[(.*)\]$/, '$1');
  return /^localhost$/i.test(inner) ? 'localhost' : inner;
}

/** Extracts the host from `host:port`. Converts an IPv4-mapped IPv6 address to plain IPv4. */
export function hostIn(address: string): string {
  const host = address.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
  return host.replace(/^::ffff:/, '');
}

/** Formats `host:port`, with brackets around an IPv6 address. */
export function hostAndPort(host = '', port = 0): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}
