// Sends concurrent gRPC transactions to a store without TLS. Each gets the key "large" and puts the key "small".
//   node txn_burst.js HOST:PORT COUNT CONTROL
// The log is held through CONTROL (jepsen/faults/disk.c) until the member has read all requests.
// Prints the number of successful transactions.
const fs = require('node:fs');
const http2 = require('node:http2');

const [address, count, control] = process.argv.slice(2);
const CALLS_PER_CONNECTION = 100;

/** A protobuf field of fewer than 128 bytes. */
function field(number, ...parts) {
  const bytes = Buffer.concat(parts.map(part => Buffer.from(part)));
  return Buffer.concat([Buffer.from([(number << 3) | 2, bytes.length]), bytes]);
}

const txn = Buffer.concat([field(2, field(1, field(1, 'large'))), field(2, field(2, field(1, 'small'), field(2, 'x')))]);

function call(connection, method, message) {
  return new Promise(resolve => {
    const stream = connection.request({ ':method': 'POST', ':path': `/etcdserverpb.${method}`, 'content-type': 'application/grpc', te: 'trailers' });
    stream.on('response', headers => headers['grpc-message'] && console.error(headers['grpc-message']));
    stream.on('trailers', trailers => resolve(trailers['grpc-status'] === '0'));
    stream.on('close', () => resolve(false));
    stream.resume().end(Buffer.concat([Buffer.from([0, 0, 0, 0, message.length]), message]));
  });
}

async function main() {
  const connections = Array.from({ length: Math.ceil(count / CALLS_PER_CONNECTION) }, () => http2.connect(`http://${address}`));
  const roundTrip = () => Promise.all(connections.map(c => call(c, 'Maintenance/Status', Buffer.alloc(0))));
  await roundTrip();
  fs.writeFileSync(control, 'hold-write KBAT\n'); // the magic of every batch
  const calls = Array.from({ length: Number(count) }, (_, i) => call(connections[i % connections.length], 'KV/Txn', txn));
  await roundTrip();
  fs.rmSync(control);
  console.log(String((await Promise.all(calls)).filter(Boolean).length));
  for (const connection of connections) connection.close();
}

main();
