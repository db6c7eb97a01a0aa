// The web UI's entry point: the watched lists, the views, navigation by URL fragment, and signing in.

import { Follow, get, session, whoAmI } from './api.js';
import { RecentChanges } from './changes.js';
import { age, bytes, h, meter, Rows, set } from './dom.js';
import { showEvent, showPod } from './detail.js';
import { event, node, pod, quantity, workload } from './kinds.js';

/**
 * @import {ApiError, ApiObject} from './api.js'
 * @import {Child} from './dom.js'
 * @import {Row} from './kinds.js'
 * @typedef {(object: ApiObject) => Row | null} RowReader
 * @typedef {{store: Store, list(): Row[], sorts: [string, (row: Row) => boolean][], rows: Rows, extra?: Node}} ListParts
 */

/** @param {string} id */
const $ = id => document.getElementById(id);
/** @param {'namespace' | 'token'} id */
const input = id => /** @type {HTMLInputElement} */ ($(id));
const MEMBERS_MS = 3000;
const CHANGES_MS = 3000;
const USAGE_MS = 15000;
const USAGE_LARGE_MS = 60000; // each request queries every node

/** @param {ApiError} e */
const reason = e => (e.status === 403 ? 'You do not have permission to list these.' : e.message);

// --- watched lists ---

// Objects of one or more paths, as rows. `changed` is called after every change.
class Store {
  /**
   * @param {RowReader | null} read
   * @param {() => void} changed
   */
  constructor(read, changed) {
    this.read = read;
    this.changed = changed;
    /** @type {Map<string, Row>} */
    this.rows = new Map();
    this.sources = new Map();
  }
  /**
   * @param {string} path
   * @param {Record<string, string>} query
   * @param {RowReader} read
   */
  add(path, query = {}, read = this.read) {
    if (this.sources.has(path)) return;
    const source = { live: false, error: null };
    this.sources.set(path, source);
    const mine = new Set(); // uids
    source.follow = new Follow(path, query, {
      put: o => {
        const row = read(o);
        if (!row) return;
        mine.add(row.uid);
        this.rows.set(row.uid, row);
        this.changed();
      },
      remove: o => {
        mine.delete(o.metadata.uid);
        this.rows.delete(o.metadata.uid);
        this.changed();
      },
      keep: seen => {
        for (const uid of mine)
          if (!seen.has(uid)) {
            mine.delete(uid);
            this.rows.delete(uid);
          }
        this.changed();
      },
      state: e => {
        source.live = !e;
        source.error = e;
        this.changed();
      },
    });
  }
  clear() {
    for (const source of this.sources.values()) source.follow.stop();
    this.sources.clear();
    this.rows.clear();
  }
  list() {
    return [...this.rows.values()];
  }
  get trouble() {
    return [...this.sources.values()].find(s => s.error)?.error ?? null;
  }
  get live() {
    return this.sources.size > 0 && [...this.sources.values()].every(s => s.live);
  }
  get note() {
    return this.trouble ? reason(this.trouble) : this.live ? '' : 'Loading …';
  }
}

const WORKLOADS = {
  Deployment: 'apis/apps/v1',
  StatefulSet: 'apis/apps/v1',
  DaemonSet: 'apis/apps/v1',
  ReplicaSet: 'apis/apps/v1',
  Job: 'apis/batch/v1',
  CronJob: 'apis/batch/v1',
};

let steps = 0; // navigations within the UI; if there are any, the back button stays inside it
let user = null,
  view = null,
  closeDetail = null,
  detailOf = '',
  pending = 0,
  cost = 0;
let filter = '',
  allEvents = false;
let members = { items: [], error: null },
  usage = new Map(),
  usageError = null;

// Batches changes into one redraw. A slower redraw is scheduled less often.
const changed = () => {
  if (pending) return;
  pending = setTimeout(
    () => {
      const begun = performance.now();
      pending = 0;
      draw();
      cost = performance.now() - begun;
    },
    Math.max(60, cost * 8),
  );
};

const pods = new Store(pod, changed),
  nodes = new Store(node, changed),
  workloads = new Store(null, changed),
  events = new Store(event, changed);
const namespaces = new Store(o => ({ uid: o.metadata.uid, name: o.metadata.name }), changed);

const scope = () => input('namespace').value.trim();
/**
 * @param {string} api
 * @param {string} plural
 */
const within = (api, plural) => (scope() ? `${api}/namespaces/${encodeURIComponent(scope())}/${plural}` : `${api}/${plural}`);

function followEvents() {
  events.clear();
  events.add(within('api/v1', 'events'), allEvents ? {} : { fieldSelector: 'type=Warning' });
}

function follow() {
  for (const store of [pods, workloads]) store.clear();
  pods.add(within('api/v1', 'pods'));
  followEvents();
  nodes.add('api/v1/nodes');
  namespaces.add('api/v1/namespaces');
  followWorkloads();
  changed();
}

// These are watched only while their view is open.
function followWorkloads() {
  if (view !== views.workloads) return;
  for (const [kind, api] of Object.entries(WORKLOADS)) workloads.add(within(api, `${kind.toLowerCase()}s`), {}, o => workload(kind, o));
}

// --- polling, while the tab is visible ---

/**
 * @param {() => Promise<void>} task
 * @param {() => number} ms
 */
async function again(task, ms) {
  for (;;) {
    if (user && !document.hidden) await task();
    await new Promise(resolve => setTimeout(resolve, ms()));
  }
}

async function askMembers() {
  if (view !== views.overview) return;
  try {
    members = { items: (await get('keelson.io/v1/members')).items, error: null };
  } catch (e) {
    members = { items: [], error: e };
  }
  changed();
}

async function askUsage() {
  if (view !== views.overview && view !== views.nodes) return;
  try {
    const list = await get('apis/metrics.k8s.io/v1beta1/nodes');
    usage = new Map(list.items.map(o => [o.metadata.name, o.usage]));
    usageError = null;
  } catch (e) {
    usageError = e;
  }
  changed();
}

// --- views ---

/**
 * @param {Row[]} list
 * @param {(row: Row) => boolean} test
 */
const count = (list, test) => list.reduce((n, row) => n + (test(row) ? 1 : 0), 0);
/** @param {Row} row */
const matches = row =>
  !filter || [row.name, row.key, row.node, row.status, row.reason, row.about, row.message, row.kind].some(text => text?.toLowerCase().includes(filter));

/**
 * @param {string} title
 * @param {string} value
 * @param {string} sub
 * @param {string} level
 * @param {string} [href]
 */
const card = (title, value, sub, level, href) =>
  h(href ? 'a' : 'div', { class: `card ${level}`, href }, h('h3', null, title), h('strong', null, value), h('p', null, sub));

/** @param {...(string | false)} parts */
const joined = (...parts) => parts.filter(Boolean).join(' · ');
/**
 * @param {number} n
 * @param {string} what
 */
const said = (n, what) => n > 0 && `${n.toLocaleString('en')} ${what}`;

function memberTable() {
  if (members.error) return h('p', { class: 'empty' }, reason(members.error));
  return h(
    'div',
    { class: 'wide' },
    h(
      'table',
      { class: 'members' },
      h(
        'thead',
        null,
        h(
          'tr',
          null,
          ['Member', 'Role', 'Term', 'Lag', 'Revision', 'State size', 'Log size'].map(t => h('th', null, t)),
        ),
      ),
      h(
        'tbody',
        null,
        members.items.map(m =>
          h(
            'tr',
            { class: m.healthy ? '' : 'bad' },
            h('td', null, m.name || m.id, h('small', null, m.address)),
            m.role
              ? [
                  h('td', null, h('span', { class: `tag ${m.role}` }, m.role)),
                  h('td', null, String(m.term)),
                  h('td', null, m.lag === 0 ? 'none' : `${m.lag} entries`),
                  h('td', null, String(m.revision)),
                  h('td', null, bytes(m.stateBytes)),
                  h('td', null, bytes(m.logBytes)),
                ]
              : h('td', { colspan: 6 }, m.error || 'not responding'),
          ),
        ),
      ),
    ),
  );
}

/** @param {Row} row */
const podLink = row => `#/pods/${encodeURIComponent(row.namespace)}/${encodeURIComponent(row.name)}`;
/** @param {Row} row */
const eventLink = row =>
  row.pod
    ? `#/pods/${encodeURIComponent(row.namespace)}/${encodeURIComponent(row.pod)}`
    : `#/events/${encodeURIComponent(row.namespace)}/${encodeURIComponent(row.name)}`;

/**
 * @param {string} title
 * @param {Row[]} list
 * @param {(row: Row) => string} link
 * @param {(row: Row) => string} text
 * @param {Child} more
 * @param {string} nothing
 */
function brief(title, list, link, text, more, nothing) {
  return h(
    'section',
    { class: 'panel' },
    h('h2', null, title),
    list.length === 0
      ? h('p', { class: 'empty' }, nothing)
      : h(
          'ul',
          { class: 'brief' },
          list.map(row => h('li', null, h('a', { href: link(row) }, h('b', null, row.reason ?? row.name), h('span', null, text(row))))),
        ),
    more,
  );
}

/** @param {Row[]} list */
function clusterUse(list) {
  /** @param {string} key */
  const sum = key => list.reduce((n, row) => n + row[key], 0);
  let cpu = 0,
    memory = 0;
  for (const row of list) {
    cpu += row.used?.cpu ?? 0;
    memory += row.used?.memory ?? 0;
  }
  return [cpu, sum('cpu'), memory, sum('memory')];
}

const overview = {
  title: 'Overview',
  begin() {
    this.element = h('div', { class: 'overview' });
    askMembers();
    askUsage();
    return this.element;
  },
  draw() {
    const all = pods.list(),
      machines = nodes.list().map(withUse);
    const well = count(members.items, m => m.healthy),
      leader = members.items.find(m => m.role === 'leader');
    const ready = count(machines, n => n.ready),
      bad = all.filter(p => p.level === 'bad'),
      wait = all.filter(p => p.level === 'wait');
    const unplaced = all.filter(p => !p.node && p.level !== 'over').sort((a, b) => a.created - b.created);
    const [cpu, cpus, memory, memories] = clusterUse(machines);
    const warnings = events
      .list()
      .filter(e => e.warning)
      .sort((a, b) => b.time - a.time);
    this.element.replaceChildren(
      h(
        'div',
        { class: 'cards' },
        card(
          'Masters',
          members.error ? '–' : `${well} of ${members.items.length}`,
          leader ? `${leader.name || leader.id} is the leader, term ${leader.term}` : members.error ? reason(members.error) : 'no leader',
          members.error ? '' : leader && well === members.items.length ? 'good' : 'bad',
        ),
        card(
          'Nodes',
          nodes.trouble ? '–' : `${ready} of ${machines.length}`,
          nodes.note || 'ready',
          ready < machines.length ? 'bad' : machines.length ? 'good' : '',
          '#/nodes',
        ),
        card(
          'Pods',
          pods.live || all.length ? all.length.toLocaleString('en') : '–',
          pods.note ||
            joined(
              said(
                count(all, p => p.level === 'good'),
                'running',
              ),
              said(wait.length, 'waiting'),
              said(bad.length, 'failing'),
            ) ||
            'none yet',
          bad.length ? 'bad' : wait.length ? 'wait' : all.length ? 'good' : '',
          '#/pods',
        ),
        h(
          'div',
          { class: 'card' },
          h('h3', null, 'Resource usage'),
          usageError || !usage.size
            ? h('p', null, usageError ? reason(usageError) : 'No node has reported metrics yet.')
            : [meter(cpu, cpus, `${cpu.toFixed(1)} of ${cpus.toFixed(0)} CPU`), meter(memory, memories, `${bytes(memory)} of ${bytes(memories)}`)],
        ),
      ),
      h('section', { class: 'panel' }, h('h2', null, 'Store'), memberTable()),
      h(
        'div',
        { class: 'columns' },
        brief(
          'Pending pods',
          unplaced.slice(0, 8),
          podLink,
          row => row.why || 'The scheduler has not processed this pod yet.',
          unplaced.length > 8 && h('a', { class: 'more', href: '#/pods?waiting' }, `all ${unplaced.length}`),
          pods.note || 'All pods are scheduled.',
        ),
        brief(
          'Latest warnings',
          warnings.slice(0, 8),
          eventLink,
          row => `${row.about}: ${row.message}`,
          warnings.length > 8 && h('a', { class: 'more', href: '#/events' }, `all ${warnings.length}`),
          events.note || 'None in the last hour.',
        ),
      ),
    );
  },
};

/** @param {Row} row */
function withUse(row) {
  const used = usage.get(row.name);
  if (used && row.used?.from !== used) row.used = { from: used, cpu: quantity(used.cpu), memory: quantity(used.memory) };
  return row;
}

// A list with a text filter, and chips that count and select each state.
/**
 * @param {string} title
 * @param {() => ListParts} make
 */
const listView = (title, make) => ({
  title,
  begin() {
    Object.assign(this, make());
    this.input = h('input', {
      type: 'search',
      placeholder: 'Filter',
      'aria-label': 'Filter',
      value: filter,
      oninput: () => {
        filter = this.input.value.trim().toLowerCase();
        draw();
      },
    });
    this.chips = h('div', { class: 'chips', role: 'group', 'aria-label': 'Show' });
    this.rows.attach();
    return h('div', null, h('div', { class: 'bar' }, this.input, this.chips, this.extra), this.rows.element);
  },
  end() {
    this.rows.detach();
  },
  draw() {
    const all = this.list().filter(matches);
    const chips = [['all', () => true], ...this.sorts];
    const chosen = chips.find(([name]) => name === this.chosen) ?? chips[0];
    chips.forEach(([name, test], i) => {
      const chip =
        this.chips.children[i] ??
        this.chips.appendChild(
          h('button', {
            type: 'button',
            onclick: () => {
              this.chosen = name;
              draw();
            },
          }),
        );
      set(chip, `${name} ${count(all, test).toLocaleString('en')}`);
      chip.setAttribute('aria-pressed', chosen[0] === name);
    });
    this.rows.show(all.filter(chosen[1]), this.store.note);
  },
});

// web-2 comes before web-10.
/** @param {Row} row */
const inOrder = row => row.name.replace(/\d+/g, digits => digits.padStart(9, '0'));
const ageColumn = { name: 'age', title: 'Age', text: (row, now) => age(row.created, now), by: row => -row.created };
/** @param {Row} row */
const where = row => row.namespace;

const podList = listView('Pods', () => ({
  store: pods,
  list: () => pods.list(),
  sorts: [
    ['running', p => p.level === 'good'],
    ['waiting', p => p.level === 'wait'],
    ['failing', p => p.level === 'bad'],
    ['finished', p => p.level === 'over'],
  ],
  rows: new Rows({
    shape: 'pods',
    link: podLink,
    empty: 'No pods here.',
    columns: [
      { name: 'name', title: 'Name', text: row => row.name, by: inOrder },
      { name: 'space', title: 'Namespace', text: where, by: where },
      { name: 'status', title: 'Status', text: row => row.status, by: row => row.status },
      { name: 'ready', title: 'Ready', text: row => row.ready, by: row => row.ready },
      { name: 'restarts', title: 'Restarts', text: row => (row.restarts ? String(row.restarts) : ''), by: row => -row.restarts },
      { name: 'node', title: 'Node or reason', text: row => row.why || row.node, by: row => row.node },
      ageColumn,
    ],
  }),
}));

/**
 * @param {string} key
 * @param {(row: Row) => string} print
 */
const use = (key, print) => row => (row.used ? meter(row.used[key], row[key], print(row)) : '');

const nodeList = listView('Nodes', () => ({
  store: nodes,
  list() {
    const at = new Map();
    for (const p of pods.rows.values()) if (p.node && p.level !== 'over') at.set(p.node, (at.get(p.node) ?? 0) + 1);
    return nodes.list().map(row => ({ ...withUse(row), pods: at.get(row.name) ?? 0 }));
  },
  sorts: [
    ['not ready', n => !n.ready],
    ['with warnings', n => n.ready && n.level !== 'good'],
  ],
  rows: new Rows({
    shape: 'nodes',
    link: row => `#/pods?${encodeURIComponent(row.name)}`,
    empty: 'No nodes yet.',
    columns: [
      { name: 'name', title: 'Name', text: row => row.name, by: inOrder },
      { name: 'status', title: 'Status', text: row => row.status, by: row => row.status },
      { name: 'cpu', title: 'CPU', draw: use('cpu', row => `${row.used.cpu.toFixed(2)} of ${row.cpu}`), by: row => -(row.used?.cpu ?? 0) / (row.cpu || 1) },
      {
        name: 'memory',
        title: 'Memory',
        draw: use('memory', row => `${bytes(row.used.memory)} of ${bytes(row.memory)}`),
        by: row => -(row.used?.memory ?? 0) / (row.memory || 1),
      },
      { name: 'pods', title: 'Pods', text: row => `${row.pods} of ${row.room}`, by: row => -row.pods },
      { name: 'address', title: 'Address', text: row => row.address, by: row => row.address },
      { name: 'version', title: 'Version', text: row => row.version, by: row => row.version },
      ageColumn,
    ],
  }),
}));

const workloadList = listView('Workloads', () => ({
  store: workloads,
  list: () => workloads.list(),
  sorts: [
    ['in progress', w => w.level === 'wait'],
    ['failing', w => w.level === 'bad'],
  ],
  rows: new Rows({
    shape: 'workloads',
    link: row => `#/pods?${encodeURIComponent(`${row.namespace}/${row.name}`)}`,
    empty: 'No workloads here.',
    columns: [
      { name: 'name', title: 'Name', text: row => row.name, by: inOrder },
      { name: 'space', title: 'Namespace', text: where, by: where },
      { name: 'kind', title: 'Kind', text: row => row.kind, by: row => row.kind },
      {
        name: 'ready',
        title: 'Pods',
        text: row => (row.kind === 'CronJob' ? `${row.have} active` : `${row.have} of ${row.want}`),
        by: row => row.have - row.want,
      },
      { name: 'status', title: 'Status', text: row => (row.why ? `${row.status}: ${row.why}` : row.status), by: row => row.status },
      ageColumn,
    ],
  }),
}));

const eventList = listView('Events', () => ({
  store: events,
  list: () => events.list(),
  sorts: [],
  extra: h(
    'label',
    null,
    h('input', {
      type: 'checkbox',
      checked: allEvents,
      onchange: e => {
        allEvents = e.target.checked;
        followEvents();
      },
    }),
    'include normal events',
  ),
  rows: new Rows({
    shape: 'events',
    link: eventLink,
    sort: 'last',
    empty: 'No events in the last hour.',
    columns: [
      { name: 'last', title: 'Last seen', text: (row, now) => age(row.time, now), by: row => -row.time },
      { name: 'reason', title: 'Reason', text: row => (row.count > 1 ? `${row.reason} ×${row.count}` : row.reason), by: row => row.reason },
      { name: 'about', title: 'Object', text: row => row.about, by: row => row.about },
      { name: 'space', title: 'Namespace', text: where, by: where },
      { name: 'message', title: 'Message', text: row => row.message, by: row => row.message },
    ],
  }),
}));

// It is drawn only when it has changed, so that a command stays selected while it is copied.
const changeList = {
  title: 'Changes',
  /** @type {RecentChanges | null} */
  recent: null,
  begin() {
    this.element = h('div');
    this.recent = null;
    return this.element;
  },
  async poll() {
    const recent = this.recent;
    if (view === this && (await recent?.poll()) && recent === this.recent) this.element.replaceChildren(recent.element());
  },
  draw() {
    if (this.recent?.namespace === scope()) return;
    this.recent = new RecentChanges(scope());
    this.element.replaceChildren(this.recent.element());
    this.poll();
  },
};

const views = { overview, nodes: nodeList, workloads: workloadList, pods: podList, events: eventList, changes: changeList };

// A ServiceAccount that cannot list all namespaces starts in its own.
function goHome() {
  const [, home] = /^system:serviceaccount:([^:]+):/.exec(user) ?? [];
  if (!home || scope() || pods.trouble?.status !== 403) return;
  input('namespace').value = home;
  follow();
}

function draw() {
  if (!view || !user) return;
  goHome();
  view.draw();
  const trouble = [pods, nodes, events].find(s => s.trouble)?.trouble,
    live = pods.live;
  $('live').className = trouble?.status === 403 ? 'wait' : trouble ? 'bad' : live ? 'good' : 'wait';
  set($('live'), trouble ? (trouble.status === 403 ? 'limited access' : 'offline') : live ? 'live' : 'loading');
  $('live').title = trouble?.message ?? '';
  const known = namespaces
    .list()
    .map(n => n.name)
    .sort();
  if (known.join() !== $('namespaces').dataset.known) {
    $('namespaces').dataset.known = known.join();
    $('namespaces').replaceChildren(...known.map(name => h('option', { value: name })));
  }
}

// --- navigation: #/VIEW, #/VIEW?FILTER, #/pods/NAMESPACE/NAME ---

function go() {
  const [place, words] = location.hash.replace(/^#\/?/, '').split('?');
  const [name, namespace, object] = place.split('/').map(decodeURIComponent);
  const next = views[name] ?? overview;
  if (words !== undefined) filter = words === 'waiting' ? '' : decodeURIComponent(words).toLowerCase();
  if (next !== view || words !== undefined) {
    view?.end?.();
    view = next;
    $('view').replaceChildren(view.begin());
    if (words === 'waiting') view.chosen = 'waiting';
    followWorkloads();
    scrollTo(0, 0);
  }
  for (const tab of $('tabs').querySelectorAll('a'))
    tab.setAttribute('aria-current', tab.dataset.view === name || (!views[name] && tab.dataset.view === 'overview') ? 'page' : 'false');
  const wanted = object ? place : '';
  if (wanted !== detailOf) {
    closeDetail?.();
    closeDetail = null;
    detailOf = wanted;
    $('detail').hidden = !wanted;
    document.body.classList.toggle('with-detail', !!wanted);
    if (wanted) closeDetail = (name === 'events' ? showEvent : showPod)($('detail'), namespace, object);
    $('detail').scrollTop = 0;
  }
  draw();
}

// --- signing in ---

/** @param {string} reason */
function leave(reason) {
  for (const store of [pods, nodes, workloads, events, namespaces]) store.clear();
  closeDetail?.();
  view?.end?.();
  closeDetail = view = user = null;
  detailOf = '';
  session.enter('');
  $('view').replaceChildren();
  $('top').hidden = $('detail').hidden = true;
  $('enter').hidden = false;
  document.body.classList.remove('with-detail');
  set($('why-enter'), reason);
  input('token').value = input('namespace').value = '';
  $('token').focus();
}

async function enter() {
  let name;
  try {
    name = await whoAmI();
  } catch (e) {
    leave(e.status === 401 ? 'The token is invalid or has expired.' : e.message);
    return;
  }
  if (!name) {
    leave('');
    return;
  }
  user = name;
  $('enter').hidden = true;
  $('top').hidden = false;
  $('leave').title = `Signed in as ${name}.`;
  go();
  follow();
}

$('tabs').append(...Object.entries(views).map(([name, v]) => h('a', { href: `#/${name === 'overview' ? '' : name}`, 'data-view': name }, v.title)));
$('enter').addEventListener('submit', e => {
  e.preventDefault();
  session.enter(input('token').value.trim());
  enter();
});
$('leave').addEventListener('click', () => leave('You have signed out.'));
$('namespace').addEventListener('change', follow);
session.expired = () => user && leave('Your token has expired or was revoked.');
addEventListener('hashchange', () => {
  steps++;
  if (user) go();
});
addEventListener('detail-close', () => {
  if (steps > 0) history.back();
  else location.hash = `#/${detailOf.split('/')[0]}`;
});
again(askMembers, () => MEMBERS_MS);
again(
  () => changeList.poll(),
  () => CHANGES_MS,
);
again(askUsage, () => (nodes.rows.size > 500 ? USAGE_LARGE_MS : USAGE_MS));
setInterval(() => !document.hidden && draw(), 10000); // ages
enter();
