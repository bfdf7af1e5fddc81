/** Draws a band for each server in the cluster view, with its name and reachability. */
import type { App } from './app.js';
import type { ClusterLayout } from './cluster-layout.js';
import { s, set } from './dom.js';
import { LETTER_WIDTH } from './server-layout.js';

export class ServerBands {
  readonly element = s('g');
  readonly #bands = new Map<string, SVGGElement>();

  arrange({ bands = [], islands }: ClusterLayout): void {
    this.#bands.clear();
    for (const { server, ...area } of bands) {
      const x = area.x + 8;
      const letters = Math.floor(((islands[0]?.x ?? area.width) - x) / LETTER_WIDTH);
      const band = s(
        'g',
        { role: 'img', 'data-server': server },
        s('title', {}, `Server ${server}`),
        s('rect', { ...area, rx: 8 }),
        s('text', { x, y: area.y + 16, class: 'title' }, fitted(server, letters)),
        s('text', { x, y: area.y + 31, class: 'state' }, 'unreachable'),
      );
      this.#bands.set(server, band);
    }
    this.element.replaceChildren(...this.#bands.values());
  }

  draw({ player: { recording, position } }: App): void {
    for (const [server, band] of this.#bands) {
      const isUnreachable = recording.servers.isUnreachable(server, position);
      set(band, 'class', isUnreachable ? 'server away' : 'server');
      set(band, 'aria-label', `Server ${server}: ${isUnreachable ? 'unreachable' : 'reachable'}`);
    }
  }
}

/** Shortens a server name, keeping a host's first label or the end of an IP address. */
function fitted(server: string, letters: number): string {
  const label = server.replace(/^([a-z][^.]*)\..*/i, '$1');
  const fitting = [server.length <= 2 ? `server ${server}` : server, server, label].find(
    ({ length }) => length <= letters,
  );
  return fitting ?? `…${label.slice(1 - letters)}`;
}
