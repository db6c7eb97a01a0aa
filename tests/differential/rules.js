// Asks the real kube-apiserver the cases of rules.txt, as apiserver_rule_cases_test has written them to $RULE_CASES.
const fs = require('fs');
const { servers, send } = require('./client');

/**
 * @param {{status: number, text: string, warnings?: string, object: any}} answer
 * @param {string} outcome
 * @param {string} detail
 * @returns {boolean}
 */
function meets(answer, outcome, detail) {
  if (outcome === 'ok' || outcome === 'lacks') return answer.status < 300 && `${answer.text}${answer.warnings}`.includes(detail) === (outcome === 'ok');
  if (outcome === 'says' || outcome === 'omits') return answer.status >= 400 && answer.status < 500 && answer.text.includes(detail) === (outcome === 'says');
  return (answer.object.details?.causes || []).some(c => c.reason.endsWith(outcome) && c.field === detail);
}

/** @returns {Promise<void>} */
async function main() {
  const [real] = servers;
  const version = `1.${(await send(real, { verb: 'GET', path: '/version' })).object.minor}`;
  const cases = fs
    .readFileSync(process.env.RULE_CASES, 'utf8')
    .split('\n')
    .filter(Boolean)
    .map(l => l.split('\t'));
  let wrong = 0;
  for (const [line, request, body, outcome, detail] of cases) {
    const [method, path] = request.split(' ');
    const answer = await send(real, { verb: method === 'PATCH' ? 'MERGE' : method, path, body });
    if (meets(answer, outcome, detail)) continue;
    wrong++;
    console.log(`rules.txt:${line}: wanted ${outcome} ${detail}, got ${answer.status} ${(answer.object.message || answer.text).slice(0, 400)}`);
  }
  console.log(`${cases.length} requests of rules.txt, ${wrong} answered otherwise by Kubernetes ${version}`);
  real.agent.destroy();
  process.exitCode = wrong > 0 ? 1 : 0;
}

main();
