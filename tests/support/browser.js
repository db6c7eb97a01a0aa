// A headless Chromium for stories that look at the page: WebDriver (W3C) over the port that chromedriver chooses. Programs are found
// on PATH.
'use strict';
const { spawn } = require('node:child_process');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');

const FLAGS = [
  '--headless=new',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--hide-scrollbars',
];
const ELEMENT = 'element-6066-11e4-a52e-4f735466cecf'; // the name that the standard gives a reference

class Browser {
  static async start({ width = 1280, height = 800, dark = false } = {}) {
    const b = new Browser();
    b.profile = fs.mkdtempSync(path.join(os.tmpdir(), 'keelson-browser-'));
    b.driver = spawn('chromedriver', ['--port=0'], { stdio: ['ignore', 'pipe', 'inherit'], env: { ...process.env, HOME: b.profile } });
    const port = await new Promise((resolve, reject) => {
      let text = '';
      b.driver.on('error', reject);
      b.driver.on('exit', () => reject(new Error(`chromedriver ended: ${text}`)));
      b.driver.stdout.on('data', part => {
        text += part;
        const found = /started successfully on port (\d+)/.exec(text);
        if (found) resolve(found[1]);
      });
    });
    b.base = `http://127.0.0.1:${port}/session`;
    const args = [...FLAGS, `--user-data-dir=${b.profile}/data`, `--window-size=${width},${height}`];
    if (process.getuid() === 0) args.push('--no-sandbox'); // it does not start as root otherwise
    if (dark) args.push('--force-dark-mode');
    const { sessionId } = await b.ask('POST', '', {
      capabilities: {
        alwaysMatch: {
          acceptInsecureCerts: true,
          'goog:chromeOptions': { args },
          'goog:loggingPrefs': { browser: 'ALL' },
        },
      },
    });
    b.base += `/${sessionId}`;
    return b;
  }

  async ask(method, what, body) {
    const answer = await fetch(this.base + what, { method, body: body && JSON.stringify(body) });
    const { value } = await answer.json();
    if (!answer.ok) throw new Error(`${what}: ${value.message}`);
    return value;
  }

  open(url) {
    return this.ask('POST', '/url', { url });
  }
  run(script, ...args) {
    return this.ask('POST', '/execute/sync', { script, args });
  }
  complaints() {
    return this.ask('POST', '/se/log', { type: 'browser' });
  } // of its console, since the last call
  // As a telephone of that size would show it: a window cannot be as narrow.
  resize(width, height, mobile = width < 500) {
    return this.ask('POST', '/goog/cdp/execute', { cmd: 'Emulation.setDeviceMetricsOverride', params: { width, height, deviceScaleFactor: 1, mobile } });
  }
  async picture(file) {
    fs.writeFileSync(file, Buffer.from(await this.ask('GET', '/screenshot'), 'base64'));
  }

  async element(selector) {
    return (await this.ask('POST', '/element', { using: 'css selector', value: selector }))[ELEMENT];
  }
  // What the page draws anew between looking and clicking is looked for again.
  async click(selector, tries = 10) {
    try {
      await this.ask('POST', `/element/${await this.element(selector)}/click`, {});
    } catch (e) {
      if (tries === 1 || !/stale element/.test(e.message)) throw e;
      await this.click(selector, tries - 1);
    }
  }
  async type(selector, text) {
    await this.ask('POST', `/element/${await this.element(selector)}/value`, { text });
  }

  // Until the script's value is true; returns it with how long that took.
  async until(what, script, ...args) {
    const begun = Date.now();
    for (;;) {
      const value = await this.run(script, ...args);
      if (value) return { value, ms: Date.now() - begun };
      if (Date.now() - begun > 15000)
        throw new Error(`${what}: not within 15 s; the page says: ${await this.run('return document.body.innerText.slice(0, 2000)')}`);
      await new Promise(resolve => setTimeout(resolve, 20));
    }
  }

  async close() {
    await this.ask('DELETE', '').catch(() => {}); // it may have ended by itself
    const gone = new Promise(resolve => this.driver.on('exit', resolve));
    this.driver.kill();
    await gone;
    fs.rmSync(this.profile, { recursive: true, force: true, maxRetries: 10, retryDelay: 100 });
  }
}

module.exports = { Browser };
