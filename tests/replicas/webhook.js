// The cases' validating webhook. It denies at /deny, and allows at any other path.
const fs = require('fs');
const https = require('https');
const { json } = require('stream/consumers');
const { WEBHOOK, until } = require('./cluster');

const [key, cert] = ['key', 'crt'].map(suffix => fs.readFileSync(`${process.env.WORK}/webhook.${suffix}`));
const [host, port] = WEBHOOK.split(':');
let gate;

https
  .createServer({ key, cert }, async (call, response) => {
    const { apiVersion, kind, request } = await json(call);
    const verdict = call.url.startsWith('/deny') ? { allowed: false, status: { code: 403, message: 'denied by the webhook' } } : { allowed: true };
    const respond = () =>
      response.setHeader('Content-Type', 'application/json').end(JSON.stringify({ apiVersion, kind, response: { uid: request.uid, ...verdict } }));
    if (gate && !gate.open) gate.open = respond;
    else respond();
  })
  .listen(port, host);

const clientConfig = path => ({ url: `https://${WEBHOOK}/${path}`, caBundle: cert.toString('base64') });

// Returns the response to `write`, whose first call of the webhook lasts until `change` is done.
async function whileInWebhook(write, change) {
  gate = {};
  const changeAndOpen = async () => {
    try {
      await until('the write calls the webhook', () => gate.open);
      await change();
    } finally {
      gate.open?.();
      gate = undefined;
    }
  };
  return (await Promise.all([write(), changeAndOpen()]))[0];
}

module.exports = { clientConfig, whileInWebhook };
