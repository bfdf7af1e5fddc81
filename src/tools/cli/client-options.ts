/** The options with which `conclave kv` and `conclave instances` find their store. */
import { text } from './options.js';

export const clientOptions = {
  servers: text('--servers <list>', {
    text: "the servers' peer ports, as HOST[:PORT] with commas between them",
    initial: '127.0.0.1:6370',
  }),
  certs: text('--certs <dir>', { text: "the folder from 'conclave cert app'" }),
  data: text('--data <dir>', { text: 'the dataDir of a local process that has attach: true' }),
};
