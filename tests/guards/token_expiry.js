// The one check that needs real time to pass.
'use strict';
const { Client, admin, byStatus, expect, pod, sleep } = require('./cluster');

module.exports = {
  async 'finalizer-keeps-no-token-valid'(ns) {
    await admin.create(`${ns.api}/pods`, pod('p', {}, {}, { finalizers: ['example.com/hold'] }));
    const { status } = await admin.create(`${ns.api}/serviceaccounts/default/token`, {
      spec: { boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name: 'p' } },
    });
    const holder = new Client({}, { Authorization: `Bearer ${status.token}` });
    expect(await holder.send('GET', '/api'), 200);
    const { metadata } = await admin.delete(`${ns.api}/pods/p`);
    await sleep(Date.parse(metadata.deletionTimestamp) + 62000 - Date.now()); // the token may last for 60 s; a later request does no harm
    return byStatus(await holder.send('GET', '/api'), 401, 200);
  },
};
