/** Shows the sentence below the cluster that says what is happening, or that a server is gone. */

import { type ConnectionState, LivePlayer } from '../model/live-player.js';
import { loadText } from '../model/traffic.js';
import { waitingAt } from '../model/waiting-messages.js';
import type { App, View } from './app.js';
import { h, setText } from './dom.js';
import { actorsShown, liveTabOf } from './focus.js';
import { presentationOf } from './presentation.js';
import { trafficShown } from './traffic-layer.js';

const OUTAGES: Readonly<Partial<Record<ConnectionState, string>>> = {
  disconnected: 'The connection to the server is lost. This view shows the past.',
  'not responding': 'The server is not responding. This view shows the past.',
};

const IDLE = 'No actor has anything left to do. Click a marked arrow, or press Replay.';

export function nowView(cluster: HTMLElement): View {
  const paragraph = h('p', { id: 'now' });
  cluster.querySelector('.legend')?.before(paragraph);
  return {
    drawThrottled(app: App): void {
      const { player } = app;
      const line = player instanceof LivePlayer ? player.line : undefined;
      const outage = line && OUTAGES[line.state];
      const traffic = trafficShown(app);
      document.body.classList.toggle('outage', outage !== undefined);
      const isStore = app.picture?.type === 'store' || liveTabOf(app) === 'store';
      const workload = isStore ? 'no shard is moving' : traffic && loadText(traffic);
      const isIdle =
        app.simulated?.isPaced &&
        !player.isOver &&
        player.nextAt === undefined &&
        app.simulated.session.actions.length === 0 &&
        waitingAt(player).length === 0;
      const { nowText } = presentationOf(app);
      const isStuck = player.recording.checks
        .at(player.position)
        ?.some((it) => it.status === 'stuck');
      const text = outage ?? nowText(player, workload, actorsShown(app));
      // After an action by hand, the user wants to read its result.
      setText(paragraph, isIdle && !isStuck ? IDLE : text);
    },
  };
}
