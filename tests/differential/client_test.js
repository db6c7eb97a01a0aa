// Checks that a list of accepted differences cannot excuse more than it says. It needs no server.
const assert = require('assert/strict');
const { test } = require('node:test');
const { Accepted } = require('./client');

const list = (entries, options) => new Accepted('list', { text: `${entries}\n    A reason.\n`, ...options });
const ENTRY = 'GET /a | .spec.n: real 1, here 2';
const difference = { where: 'GET /a', field: '.spec.n', real: '1', here: '2', status: 200 };

test('an entry matches the whole of each part', () => {
  assert.ok(list(ENTRY).accepts(difference));
  for (const part of ['where', 'field', 'real', 'here'])
    for (const text of [`${difference[part]}0`, `0${difference[part]}`, `${difference[part]}\n`])
      assert.ok(!list(ENTRY).accepts({ ...difference, [part]: text }));
});

test('text outside of « and » is literal', () => assert.ok(!list('GET /a | .spec.n: real 1, here .*').accepts(difference)));

test('an expression stays in its part', () => {
  const accepted = list('«.*» | «.*».n: real «\\d+», here «2|3»');
  assert.ok(accepted.accepts(difference));
  assert.ok(!accepted.accepts({ ...difference, here: '23' }));
  assert.ok(!accepted.accepts({ ...difference, here: '4 | .n: real 1, here 2' }));
  assert.throws(() => list('GET /a | .spec.n: real 1, here «)|(»'), /Invalid regular expression/);
});

test('an entry needs a field, both values and a reason', () => {
  for (const entry of ['^STATUS LimitRange', 'GET /a | real 1, here 2', 'GET /a | .n: real 1', 'GET /a | .n: here 2'])
    assert.throws(() => list(entry), /list:1: expected/);
  assert.throws(() => list(`${ENTRY}\n`), /no reason/);
});

test('wildcards are refused', () => {
  for (const wide of ['.*', '.+', '...', '\\S+', '\\w+', '\\D', '[^"]*', '[ -~]', '2|.*', '(a|b)+', '(a|b){0,99}', '\\\\.', '(?!3)']) {
    assert.throws(() => list(`GET /a | .n: real 1, here "«${wide}»"`), /keelson's value has the wildcard/);
    assert.throws(() => list(`GET /a | .n: real «${wide}», here 2`), /counterpart's value has the wildcard/);
    assert.throws(() => list(`GET /a | .spec«${wide}»«(a)?»: real 1, here 2`), /field has the wildcard/);
  }
});

test('a 5xx from keelson is never accepted', () => {
  const accepted = list('GET /a | status: real «\\d+», here «\\d+»');
  assert.ok(accepted.accepts({ where: 'GET /a', field: 'status', real: '500', here: '400' }));
  assert.ok(!accepted.accepts({ where: 'GET /a', field: 'status', real: '400', here: '503' }));
  assert.ok(!list(ENTRY).accepts({ ...difference, status: 500 }));
});

test('an unlisted difference fails, and so does an unused or redundant entry', () => {
  const failures = (entries, found, isWholeRun = true) => list(entries).verdict(found, { isWholeRun }).failures;
  assert.deepEqual(failures(ENTRY, [difference]), []);
  assert.deepEqual(failures('', [difference]), [ENTRY]);
  assert.deepEqual(failures(ENTRY, []), [`UNUSED in list: ${ENTRY}`]);
  assert.deepEqual(failures(`${ENTRY}\n${ENTRY}`, [difference]), [`UNUSED in list: ${ENTRY}`]);
  assert.deepEqual(failures(ENTRY, [], false), []);
});

test('only a test with races has optional entries', () => {
  assert.throws(() => list(`? ${ENTRY}`), /no races/);
  assert.deepEqual(list(`? ${ENTRY}`, { races: true }).unused(), []);
});
