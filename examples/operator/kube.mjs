// What an operator gets from a library such as client-go: requests, a cache, a work queue and leader election.
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

const REQUEST_MS = 10_000;
const RETRY_MS = 200;

// These are short, so that a test of a crash takes seconds. client-go has 15 s, 10 s and 2 s.
const LEASE_MS = 3000;
const RENEW_DEADLINE_MS = 2000;
const RENEW_EVERY_MS = 250;

// A scenario's kubeconfig is JSON. For another cluster: kubectl config view --minify --flatten --output json
const config = JSON.parse(readFileSync(process.env.KUBECONFIG, 'utf8'));
const { cluster } = config.clusters[0];
const { user } = config.users[0];
const pem = (entry, key) => (entry[key] ? readFileSync(entry[key]) : Buffer.from(entry[`${key}-data`], 'base64'));
const agent = new Agent({
  keepAlive: true,
  ca: pem(cluster, 'certificate-authority'),
  cert: pem(user, 'client-certificate'),
  key: pem(user, 'client-key'),
});

export const namespace = config.contexts[0].context.namespace ?? 'default';

async function open(method, path, body, signal) {
  const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
  const payload = body === undefined ? '' : JSON.stringify(body);
  const headers = { 'Content-Type': type, 'Content-Length': Buffer.byteLength(payload) };
  const response = await new Promise((resolve, reject) => {
    request(cluster.server + path, { method, headers, agent, signal }, resolve)
      .on('error', reject)
      .end(payload);
  });
  if (response.statusCode < 300) return response;

  const error = new Error(`${method} ${path}: ${response.statusCode} ${await text(response)}`);
  throw Object.assign(error, { status: response.statusCode });
}

/** An error has the HTTP `status`, if there was a response. A write that fails may still have happened. */
export async function call(method, path, body, timeoutMs = REQUEST_MS) {
  return JSON.parse(await text(await open(method, path, body, AbortSignal.timeout(timeoutMs))));
}

/** The result of a request, or undefined after this status. */
export async function unless(status, pending) {
  try {
    return await pending;
  } catch (error) {
    if (error.status !== status) throw error;
  }
}

/** A copy of a collection that follows it with a delay. It calls `changed` with each new, changed or deleted object. */
export class Cache {
  objects = new Map();
  #path;
  #changed;
  #version = '0'; // any server may answer the first list, also one that is behind

  constructor(path, changed) {
    this.#path = path;
    this.#changed = changed;
  }

  /** Resolves after the first list. */
  start() {
    const { promise, resolve } = Promise.withResolvers();
    this.#follow(resolve);
    return promise;
  }

  async #follow(listed) {
    for (let isCurrent = false; ;) {
      try {
        if (!isCurrent) await this.#list();
        isCurrent = true;
        listed();
        await this.#watch();
      } catch (error) {
        console.error(error.message);
        if (error.status === 410) isCurrent = false;
        await sleep(RETRY_MS);
      }
    }
  }

  // Anything may have happened since the last event, so every old and new object counts as changed.
  async #list() {
    const list = await call('GET', `${this.#path}?resourceVersion=${this.#version}`);
    const before = this.objects;
    this.objects = new Map(list.items.map(object => [object.metadata.name, object]));
    this.#version = list.metadata.resourceVersion;
    for (const object of [...before.values(), ...this.objects.values()]) this.#changed(object);
  }

  async #watch() {
    const input = await open('GET', `${this.#path}?watch=true&timeoutSeconds=300&resourceVersion=${this.#version}`);
    for await (const line of createInterface({ input })) {
      const { type, object } = JSON.parse(line);
      if (type === 'ERROR') throw Object.assign(new Error(object.message), { status: object.code });

      if (type === 'DELETED') this.objects.delete(object.metadata.name);
      else this.objects.set(object.metadata.name, object);
      this.#version = object.metadata.resourceVersion;
      this.#changed(object);
    }
  }
}

/** Works on one key at a time, and tries a key again after an error. */
export class Queue {
  #keys = new Set();
  #wake = () => {};

  add(key) {
    this.#keys.add(key);
    this.#wake();
  }

  async run(work) {
    for (;;) {
      for (const key of this.#keys) {
        this.#keys.delete(key);
        try {
          await work(key);
        } catch (error) {
          console.error(`${key}: ${error.message}`);
          setTimeout(() => this.add(key), RETRY_MS);
        }
      }
      await new Promise(resolve => {
        this.#wake = resolve;
      });
    }
  }
}

/** Leader election with a Lease. Clocks may differ, so a Lease expires when it has not changed for its duration. */
export class Election {
  #leases = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
  #name;
  #identity = randomUUID();
  #seen = { version: '', at: 0 };
  #deadline = 0;

  constructor(name) {
    this.#name = name;
  }

  /** Resolves when this process leads. The process exits when it no longer does. */
  async win() {
    while (!(await this.#renew())) await sleep(RENEW_EVERY_MS);
    console.error('leading');
    this.#keep();
  }

  /** Call this before each write: a process that was paused has not had the chance to notice. */
  check() {
    if (performance.now() < this.#deadline) return;
    console.error('the Lease is lost');
    process.exit(1);
  }

  async #keep() {
    setInterval(() => this.check(), RENEW_EVERY_MS);
    for (;;) {
      await sleep(RENEW_EVERY_MS);
      await this.#renew();
    }
  }

  async #renew() {
    const began = performance.now();
    try {
      if (!(await this.#write())) return false;
    } catch (error) {
      console.error(error.message);
      return false;
    }
    this.#deadline = began + RENEW_DEADLINE_MS;
    return performance.now() < this.#deadline;
  }

  async #write() {
    const path = `${this.#leases}/${this.#name}`;
    const lease = await unless(404, call('GET', path, undefined, RENEW_DEADLINE_MS));
    const spec = {
      holderIdentity: this.#identity,
      leaseDurationSeconds: LEASE_MS / 1000,
      renewTime: new Date().toISOString().replace('Z', '000Z'),
    };
    if (!lease) return call('POST', this.#leases, { metadata: { name: this.#name }, spec }, RENEW_DEADLINE_MS);

    const version = lease.metadata.resourceVersion;
    if (version !== this.#seen.version) this.#seen = { version, at: performance.now() };
    const hasExpired = performance.now() - this.#seen.at >= LEASE_MS;
    if (lease.spec.holderIdentity !== this.#identity && !hasExpired) return false;

    // The resourceVersion lets only one of two candidates win.
    return call('PUT', path, { ...lease, spec }, RENEW_DEADLINE_MS);
  }
}
