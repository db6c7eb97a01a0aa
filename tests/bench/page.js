// The browser's part of tests/bench/page.
'use strict';
const { execFileSync } = require('node:child_process');
const { Browser } = require('../support/browser.js');

(async () => {
  const [server, token, pods] = process.argv.slice(2);
  const b = await Browser.start();
  const ask = async cmd => b.ask('POST', '/goog/cdp/execute', { cmd, params: {} });
  const now = async () => Object.fromEntries((await ask('Performance.getMetrics')).metrics.map(m => [m.name, m.value]));
  const work = async (what, task) => {
    const before = await now(),
      begun = Date.now();
    await task();
    const after = await now(),
      fresh = after.ScriptDuration < before.ScriptDuration; // another document counts from 0
    const ms = name => Math.round((after[name] - (fresh ? 0 : before[name])) * 1000);
    console.log(
      `${what}: ${Date.now() - begun} ms; the page's thread ${ms('TaskDuration')} ms, script ${ms('ScriptDuration')} ms; heap ${(after.JSHeapUsedSize / 1e6).toFixed(0)} MB`,
    );
  };
  const pause = ms => new Promise(resolve => setTimeout(resolve, ms));
  const shown = `return document.querySelector(".chips button")?.textContent === "all ${Number(pods).toLocaleString('en')}"`;
  try {
    await ask('Performance.enable');
    await b.open(`${server}/ui/#/pods`);
    await b.run('sessionStorage.setItem("keelson.token", arguments[0])', token);
    await work(`until ${pods} pods are there`, async () => {
      await b.ask('POST', '/refresh', {});
      await b.until('all', shown);
    });
    await work('scrolled to the middle', async () => {
      await b.run('scrollTo(0, document.body.scrollHeight / 2)');
      await pause(300);
    });
    await work('ten seconds in which nothing happens', () => pause(10000));
    await work('ten seconds in which a sixth of the pods is replaced', async () => {
      execFileSync('kubectl', ['scale', 'deployment/many', `--replicas=${Math.round((pods * 5) / 6)}`]);
      execFileSync('kubectl', ['scale', 'deployment/many', `--replicas=${pods}`]);
      await pause(10000);
    });
  } finally {
    await b.close();
  }
})();
