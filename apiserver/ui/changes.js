// The web UI's view of recent changes and deletions, each with the command that undoes it. page.js shows it.

import { get } from './api.js';
import { h } from './dom.js';

/**
 * @import {ApiError} from './api.js'
 * @typedef {{revision: number, event: string, time?: string, user: string, group: string, resource: string, namespace: string, name: string, undo?: boolean}} Change
 */

const SPAN_MS = 24 * 3600 * 1000;
const SHOWN_MAX = 200;
const PAGES_MAX = 200; // in one poll; the next one continues

/** @param {string} word */
const quoted = word => (/^[\w./:@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/** @param {Change} c */
const objectOf = c => `${c.resource}${c.group ? `.${c.group}` : ''}/${c.name}`;

/** @param {Change} c */
const commandOf = c => `keelson undo ${quoted(objectOf(c))}${c.namespace ? ` -n ${quoted(c.namespace)}` : ''} --revision ${c.revision}`;

/** @param {Change} c */
const isShown = c => ['created', 'changed', 'deleted'].includes(c.event) && c.resource !== 'ipaddresses' && c.resource !== 'leases';

/** @param {Change} c */
const rowOf = c =>
  h(
    'tr',
    { class: c.event === 'deleted' ? 'bad' : '' },
    h('td', { title: c.time }, c.time ? new Date(c.time).toLocaleTimeString() : ''),
    h('td', null, c.user),
    h('td', null, c.undo ? `${c.event} by an undo` : c.event),
    h('td', null, objectOf(c), h('small', null, c.namespace)),
    h('td', null, h('code', null, commandOf(c))),
  );

export class RecentChanges {
  /** @param {string} namespace empty: all */
  constructor(namespace) {
    this.namespace = namespace;
    this.since = new Date(Date.now() - SPAN_MS).toISOString();
    this.after = -1;
    /** @type {Change[]} */
    this.changes = [];
    /** @type {ApiError | null} */
    this.error = null;
    this.missing = 0;
    this.isLoaded = false;
    this.isPolling = false;
  }

  // Fetches the changes since the last call. True: the view has to be drawn again.
  async poll() {
    if (this.isPolling) return false;
    const before = `${this.changes[0]?.revision} ${this.isLoaded} ${this.error?.message}`;
    const select = this.namespace ? `*/*/${this.namespace}/*,/namespaces/*/${this.namespace}` : '';
    this.isPolling = true;
    try {
      for (let page = 0, more = true; more && page < PAGES_MAX; page++) {
        const query = new URLSearchParams({ deliberate: 'true', since: this.since, after: String(this.after), select });
        const list = await get(`keelson.io/v1/archive/changes?${query}`);
        this.changes = [...list.items.filter(isShown).reverse(), ...this.changes].slice(0, SHOWN_MAX);
        this.missing += list.gaps.length;
        this.after = list.revision;
        more = list.more;
      }
      this.error = null;
    } catch (e) {
      this.error = e;
    }
    this.isPolling = false;
    this.isLoaded = true;
    return before !== `${this.changes[0]?.revision} ${this.isLoaded} ${this.error?.message}`;
  }

  element() {
    const head = h(
      'tr',
      null,
      ['Time', 'User', 'Change', 'Object', 'Undo'].map(title => h('th', null, title)),
    );
    const note = this.error?.message ?? (!this.isLoaded ? 'Loading …' : this.changes.length === 0 && 'No user has changed anything that you may list.');
    return h(
      'section',
      { class: 'panel' },
      h('h2', null, 'Changes by users in the last day'),
      note && h('p', { class: 'empty' }, note),
      this.missing > 0 && h('p', { class: 'empty' }, 'The archive lacks a part of this time.'),
      this.changes.length > 0 &&
        h('div', { class: 'wide' }, h('table', { class: 'members changes' }, h('thead', null, head), h('tbody', null, this.changes.map(rowOf)))),
    );
  }
}
