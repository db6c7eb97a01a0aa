// The web UI's API client: the session, single requests, and lists that a watch keeps current. page.js and detail.js use it.

/**
 * @typedef {Record<string, any>} ApiObject a Kubernetes object, as parsed from JSON
 * @typedef {{put(object: ApiObject): void, remove(object: ApiObject): void, keep(uids: Set<string>): void, state(error: ApiError | null): void}} Sink
 */

const root = new URL('..', location.href); // works behind a proxy that adds a path prefix
const PAGE = 500; // objects in one page of a list
const SILENCE_MS = 150000; // bookmarks come once a minute: a watch without them is dead

let token = sessionStorage.getItem('keelson.token') ?? '';

export const session = {
  expired: () => {}, // set by page.js; called when the token becomes invalid
  /** @param {string} text */
  enter(text) {
    token = text;
    if (text) sessionStorage.setItem('keelson.token', text);
    else sessionStorage.removeItem('keelson.token');
  },
};

export class ApiError extends Error {
  /**
   * @param {number} status
   * @param {string} message
   */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** @param {Response} answer */
async function refusal(answer) {
  const text = await answer.text();
  let message = text.trim() || answer.statusText;
  try {
    message = JSON.parse(text).message ?? message;
  } catch {
    /* the body is plain text, not a Status */
  }
  if (answer.status === 401) session.expired();
  return new ApiError(answer.status, message);
}

/**
 * @param {string} path
 * @param {RequestInit} options
 */
export async function request(path, options = {}) {
  /** @type {Record<string, any>} */
  const headers = { Accept: 'application/json', ...options.headers };
  if (token) headers.Authorization = `Bearer ${token}`;
  let answer;
  try {
    answer = await fetch(new URL(path, root), { ...options, headers, cache: 'no-store' });
  } catch (e) {
    throw e.name === 'AbortError' ? e : new ApiError(0, 'The API server does not respond.');
  }
  if (!answer.ok) throw await refusal(answer);
  return answer;
}

/**
 * @param {string} path
 * @param {RequestInit} [options]
 */
export const get = async (path, options) => (await request(path, options)).json();

// Returns the user's name, or null if no user is signed in.
export async function whoAmI() {
  const review = { apiVersion: 'authentication.k8s.io/v1', kind: 'SelfSubjectReview' };
  try {
    const answer = await request('apis/authentication.k8s.io/v1/selfsubjectreviews', {
      method: 'POST',
      body: JSON.stringify(review),
      headers: { 'Content-Type': 'application/json' },
    });
    const name = (await answer.json()).status.userInfo.username;
    return name === 'system:anonymous' ? null : name;
  } catch (e) {
    if (e.status === 403) return null; // the response to an anonymous user
    throw e;
  }
}

/** @param {string} text */
const base64url = text => btoa(text).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');

/** @param {number} ms */
const pause = ms => new Promise(resolve => setTimeout(resolve, ms));

// Lists `path`, then watches it until stop(). It calls these functions of the sink:
//   put(object), remove(object), keep(set of uids): all other objects were deleted
//   state(error): null when the list is complete and the watch is open
// Watches use WebSockets, because a browser opens only six HTTP connections to a server.
export class Follow {
  /**
   * @param {string} path
   * @param {Record<string, string>} query
   * @param {Sink} sink
   */
  constructor(path, query, sink) {
    this.path = path;
    this.query = query;
    this.sink = sink;
    this.revision = '';
    this.stopped = false;
    this.heard = Date.now();
    this.run();
  }

  stop() {
    this.stopped = true;
    this.abort?.abort();
    this.socket?.close();
  }

  async run() {
    for (let wait = 500; !this.stopped; wait = Math.min(wait * 2, 15000)) {
      try {
        if (!this.revision) await this.list();
        if (this.stopped) return;
        if (await this.watch()) wait = 250;
      } catch (e) {
        if (this.stopped) return;
        if (e.status !== 0) this.revision = ''; // the revision is too old or from another cluster, so list again
        if (e.status !== 410) this.sink.state(e);
      }
      await pause(wait * (0.75 + Math.random() / 2));
    }
  }

  async list() {
    const seen = new Set();
    let next = '',
      revision;
    this.abort = new AbortController();
    do {
      const query = new URLSearchParams({ ...this.query, limit: String(PAGE), ...(next && { continue: next }) });
      const page = await get(`${this.path}?${query}`, { signal: this.abort.signal });
      for (const object of page.items ?? []) {
        seen.add(object.metadata.uid);
        this.sink.put(object);
      }
      revision = page.metadata.resourceVersion;
      next = page.metadata.continue ?? '';
    } while (next && !this.stopped);
    if (this.stopped) return;
    this.sink.keep(seen);
    this.revision = revision;
  }

  // Resolves when the watch closes: true if it had opened.
  watch() {
    const query = new URLSearchParams({ ...this.query, watch: '1', allowWatchBookmarks: 'true', resourceVersion: this.revision });
    const url = new URL(`${this.path}?${query}`, root);
    url.protocol = url.protocol.replace('http', 'ws');
    const bearer = token ? [`base64url.bearer.authorization.k8s.io.${base64url(token)}`] : [];
    const socket = (this.socket = new WebSocket(url, [...bearer, 'binary.k8s.io']));
    return new Promise((resolve, reject) => {
      let begun = false;
      const alarm = setInterval(() => Date.now() - this.heard > SILENCE_MS && socket.close(), 5000);
      socket.onopen = () => {
        begun = true;
        this.heard = Date.now();
        this.sink.state(null);
      };
      socket.onmessage = message => {
        this.heard = Date.now();
        const { type, object } = JSON.parse(message.data);
        if (type === 'ERROR') {
          reject(new ApiError(object.code, object.message));
          socket.close();
          return;
        }
        this.revision = object.metadata.resourceVersion;
        if (type === 'DELETED') this.sink.remove(object);
        else if (type !== 'BOOKMARK') this.sink.put(object);
      };
      socket.onclose = () => {
        clearInterval(alarm);
        if (begun) resolve(true);
        else this.refused().then(reject, reject);
      };
    });
  }

  // Browsers do not report why a WebSocket failed to open. A short list request gets the same error.
  async refused() {
    await get(`${this.path}?${new URLSearchParams({ ...this.query, limit: '1' })}`);
    return new ApiError(410, 'The watch could not be started.');
  }
}
