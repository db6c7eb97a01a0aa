// A TCP proxy between one API server and the store, with which a test delays the store's frames or cuts the connection.
// It changes no frame, and keeps the order of all frames that it holds. docs/internals/formats.md describes the frames.
const net = require('net');

const HEADER_BYTES = 8;
const [RANGE, PONG, EVENTS, PROGRESS, CLOSED] = [3, 65, 68, 69, 70];

function onFrames(socket, take) {
  let rest = Buffer.alloc(0);
  socket.on('data', data => {
    rest = Buffer.concat([rest, data]);
    while (rest.length >= HEADER_BYTES && rest.length >= HEADER_BYTES + rest.readUInt32BE(0)) {
      const frame = rest.subarray(0, HEADER_BYTES + rest.readUInt32BE(0));
      rest = rest.subarray(frame.length);
      take(frame, frame[HEADER_BYTES + 1]);
    }
  });
}

class StoreLink {
  #state = 'open'; // or lagging, stalled, cut
  #held = [];
  #sockets = new Set();
  #awaitedList;

  // Both addresses are HOST:PORT. The link does not keep the process alive.
  constructor(address, store) {
    const options = text => ({ host: text.split(':')[0], port: Number(text.split(':')[1]), noDelay: true });
    net
      .createServer({ noDelay: true }, client => (this.#state === 'cut' ? client.destroy() : this.#join(client, net.connect(options(store)))))
      .listen(options(address))
      .unref();
  }

  #join(client, store) {
    for (const socket of [client, store]) {
      this.#sockets.add(socket.unref());
      socket.on('error', () => {}); // 'close' follows
      socket.on('close', () => {
        this.#sockets.delete(socket);
        client.destroy();
        store.destroy();
      });
    }
    onFrames(client, (frame, type) => {
      if (type === RANGE && this.#awaitedList && frame.includes(this.#awaitedList)) this.stall();
      store.write(frame);
    });
    onFrames(store, (frame, type) => (this.#holds(type) ? this.#held.push({ client, frame, since: Date.now() }) : client.write(frame)));
  }

  #holds(type) {
    if (this.#state === 'stalled') return type !== PONG; // without pongs the client would reconnect
    return this.#state === 'lagging' && (type === EVENTS || type === CLOSED || (type === PROGRESS && this.behind));
  }

  #enter(state) {
    this.#state = state;
    this.#awaitedList = undefined;
  }

  get behind() {
    return this.#held.length > 0;
  }

  get stalled() {
    return this.#state === 'stalled';
  }

  open() {
    this.#enter('open');
    this.deliver();
  }

  // Holds the watches from the next change on. Reads and writes stay prompt.
  lag() {
    this.#enter('lagging');
  }

  // Holds the results of reads and writes, too.
  stall() {
    this.#enter('stalled');
  }

  // Stalls when the API server next reads all objects of a resource.
  stallAtList(resource) {
    this.#awaitedList = `/registry/${resource}0`; // the end of the range
  }

  cut() {
    this.#enter('cut');
    for (const socket of this.#sockets) socket.destroy();
  }

  // Passes on the frames that have been held for at least `ageMs`.
  deliver(ageMs = 0) {
    for (const socket of this.#sockets) socket.cork(); // the frames arrive together
    while (this.#held.length > 0 && (ageMs === 0 || Date.now() - this.#held[0].since >= ageMs)) {
      const { client, frame } = this.#held.shift();
      client.write(frame);
    }
    for (const socket of this.#sockets) socket.uncork();
  }

  // Delivers every `lagMs` until the response has arrived. The lag thus counts from the request, however long the test took to send it.
  async during(response, lagMs) {
    const timer = setInterval(() => this.deliver(), lagMs);
    try {
      return await response;
    } finally {
      clearInterval(timer);
    }
  }
}

module.exports = { StoreLink };
