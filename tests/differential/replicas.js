// With $LAGGING, client.js sends each of keelson's requests to the next of the replicas that servers.bash has started.
// A lagging replica gets the store's changes only after a request has waited LAG_MS for it, or when they are LAG_MAX_MS old.
// The API server $OURS gets none of the compared requests.
const { setTimeout: pause } = require('timers/promises');
const { StoreLink } = require('../support/store_link');

const LAG_MS = 50;
const LAG_MAX_MS = 3000; // longer than kube-apiserver takes to apply a policy, which the comparison waits for

async function until(what, condition) {
  for (const end = Date.now() + 60000; !(await condition()); await pause(20)) if (Date.now() > end) throw new Error(`timeout: ${what}`);
}

class Replicas {
  #ours;
  #send;
  #started;
  #turn = 0;

  // `send(server, request)` sends to exactly that server.
  constructor(ours, send) {
    this.#ours = ours;
    this.#send = send;
  }

  #get(server, path) {
    return this.#send(server, { verb: 'GET', path });
  }

  async #start() {
    const all = process.env.REPLICAS.split(' ').map(pair => {
      const [url, address] = pair.split(',');
      return { ...this.#ours, url, link: new StoreLink(address, process.env.STORE) };
    });
    for (const replica of all) await until(`${replica.url} is ready`, async () => (await this.#get(replica, '/readyz').catch(() => ({}))).status === 200);
    for (const { link } of all.slice(0, Number(process.env.LAGGING))) {
      link.lag();
      setInterval(() => link.deliver(LAG_MAX_MS), 100).unref();
    }
    return all;
  }

  // A read with resourceVersion=0 may be old. After a consistent list from the same cache it is current, and is compared in full.
  async #catchUp(replica, path) {
    const [, root, resource] = path.match(/^(\/api\/v1|\/apis\/[^/]+\/[^/]+)(?:\/watch)?(?:\/namespaces\/[^/?]+)?\/([^/?]+)/);
    await replica.link.during(this.#get(replica, `${root}/${resource}`), LAG_MS);
  }

  // A CRD applies once it is established, which is a later write. The replicas lag behind that write, too.
  #established(name) {
    return until(`the CRD ${name} is established or refused`, async () => {
      const { object } = await this.#get(this.#ours, `/apis/apiextensions.k8s.io/v1/customresourcedefinitions/${name}`);
      return object.status?.conditions?.some(c => c.type === 'Established');
    });
  }

  async send(request) {
    const all = await (this.#started ??= this.#start());
    const replica = all[this.#turn++ % all.length];
    if (/[?&]resourceVersion=0(&|$)/.test(request.path)) await this.#catchUp(replica, request.path);
    const response = await replica.link.during(this.#send(replica, request), LAG_MS);
    if (response.status === 201 && response.object.kind === 'CustomResourceDefinition' && !request.path.includes('dryRun'))
      await this.#established(response.object.metadata.name);
    return response;
  }
}

module.exports = { Replicas };
