// A KMS v2 plugin on a Unix socket. The first word of the file STATE is its current key ID. A second word makes it fail: with
// "hang" Decrypt never responds, with "slow" it takes 1.5 s, and with "sick" Status reports a fault.
// Each call is printed as a line.
//   node kms_plugin.js SOCKET STATE
'use strict';
const crypto = require('crypto');
const fs = require('fs');
const http2 = require('http2');

const [socket, stateFile] = process.argv.slice(2);

/** A field of fewer than 128 bytes. @param {number} number @param {Buffer | string} value */
const field = (number, value) => Buffer.concat([Buffer.from([(number << 3) | 2, Buffer.byteLength(value)]), Buffer.from(value)]);

/** @param {Buffer} message of such fields @returns {Buffer[][]} the values by field number */
function fields(message) {
  /** @type {Buffer[][]} */
  const all = [[], [], [], [], []];
  for (let at = 0; at < message.length; at += 2 + message[at + 1]) all[message[at] >> 3].push(message.subarray(at + 2, at + 2 + message[at + 1]));
  return all;
}

/** Wraps and unwraps. @param {Buffer | string} keyId @param {Buffer} nonce @param {Buffer} bytes */
const crypt = (keyId, nonce, bytes) => crypto.createCipheriv('aes-256-ctr', crypto.createHash('sha256').update(keyId).digest(), nonce).update(bytes);
/** @param {string} name @param {Buffer | string} value */
const annotation = (name, value) => field(3, Buffer.concat([field(1, name), field(2, value)]));

/** @type {Record<string, (request: Buffer[][], keyId: string, fault: string) => Buffer[] | undefined>} */
const methods = {
  Status: (_, keyId, fault) => [field(1, 'v2'), field(2, fault === 'sick' ? fault : 'ok'), field(3, keyId)],
  Encrypt(request, keyId) {
    const nonce = crypto.randomBytes(16);
    return [field(1, crypt(keyId, nonce, request[1][0])), field(2, keyId), annotation('nonce.example.com', nonce), annotation('version.example.com', '1')];
  },
  Decrypt(request, _, fault) {
    const nonce = request[4].map(fields).filter(entry => entry[1][0].toString() === 'nonce.example.com')[0][2][0];
    return fault === 'hang' ? undefined : [field(1, crypt(request[3][0], nonce, request[1][0]))];
  },
};

fs.rmSync(socket, { force: true });
http2
  .createServer((request, response) => {
    /** @type {Buffer[]} */
    const parts = [];
    request.on('data', part => parts.push(Buffer.from(part)));
    request.on('end', () => {
      const [keyId, fault] = fs.readFileSync(stateFile, 'utf8').trim().split(' ');
      const method = request.url.replace('/v2.KeyManagementService/', '');
      const result = methods[method](fields(Buffer.concat(parts).subarray(5)), keyId, fault);
      console.log(method);
      if (result === undefined) return;
      const message = Buffer.concat(result);
      response.setHeader('Content-Type', 'application/grpc');
      response.addTrailers({ 'grpc-status': '0' });
      const delay = fault === 'slow' && method === 'Decrypt' ? 1500 : 0;
      setTimeout(() => response.end(Buffer.concat([Buffer.from([0, 0, 0, 0, message.length]), message])), delay);
    });
  })
  .listen(socket);
