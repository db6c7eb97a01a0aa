#!/usr/bin/env bash
# A custom resource of two versions between which a webhook converts, an HTTPS server of the story's own: objects are made, read,
# listed, watched and changed in either, a wrong answer is refused, and while the server is away its absence is told.
. tests/e2e/lib/lib.sh
step "up"
one_master
group=conversion.example.com crd=crontabs.$group
network=$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1)
host=${network:+$network.254}
host=${host:-127.0.0.1}
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=convert -addext "subjectAltName=IP:$host" \
    -keyout "$work/convert.key" -out "$work/convert.crt" 2>/dev/null || fail "certificate"
cat >"$work/convert.py" <<'PYTHON'
import json
from https_server import Handler, serve

def convert(o, version):
    spec = o.get("spec", {})
    if version.endswith("/v2") and "hostPort" in spec:
        host, port = spec.pop("hostPort").split(":")
        spec.update(host=host, port=port)
    elif version.endswith("/v1") and "host" in spec:
        spec["hostPort"] = spec.pop("host") + ":" + spec.pop("port", "0")
    o["apiVersion"] = version
    o["metadata"].setdefault("labels", {})["converted"] = "yes"
    if spec.get("rename"):
        o["metadata"]["name"] = "other"
    o["metadata"]["finalizers"] = ["not/allowed"]
    return o

class Convert(Handler):
    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["request"]
        objects = [convert(o, request["desiredAPIVersion"]) for o in request["objects"]]
        answer = {"uid": request["uid"], "result": {"status": "Success"}, "convertedObjects": objects}
        if any(o.get("spec", {}).get("cron") == "never" for o in objects):
            answer["result"] = {"status": "Failed", "message": "never is no time"}
        self.answer_json(200, {"apiVersion": "apiextensions.k8s.io/v1", "kind": "ConversionReview", "response": answer})

serve(Convert)
PYTHON
serve_https convert 0

step "a definition"
out=$(
    kubectl create -f - 2>&1 <<YAML
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: $crd}
spec:
  group: $group
  scope: Namespaced
  names: {plural: crontabs, singular: crontab, kind: CronTab}
  conversion:
    strategy: Webhook
    webhook:
      conversionReviewVersions: [v1]
      clientConfig: {url: "https://$host:$port/convert", caBundle: $(base64 -w0 "$work/convert.crt")}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {hostPort: {type: string}, cron: {type: string}, rename: {type: boolean}}}}}}
  - name: v2
    served: true
    storage: false
    additionalPrinterColumns: [{name: Host, type: string, jsonPath: .spec.host}]
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            properties: {host: {type: string, maxLength: 20}, port: {type: string, default: "80"}, cron: {type: string}, rename: {type: boolean}}
YAML
) || fail "the definition: $out"
refuse "warnings of what works" Warning "$out"
kubectl wait --for=condition=Established --timeout=10s "crd/$crd" >/dev/null || fail "it is not established"
tab() { # version, name, spec, kubectl's verb and flags
    printf 'apiVersion: %s/%s\nkind: CronTab\nmetadata: {name: %s}\nspec: %s\n' "$group" "$1" "$2" "$3" | kubectl "${@:4}" -f - 2>&1
}
spec() { kubectl get "crontabs.$1.$group" "$2" -o 'jsonpath={.apiVersion} {.spec}' 2>&1; }

step "in both directions"
expect "made in the stored version" 'crontab.* created' "$(tab v1 a '{hostPort: "a.example:1"}' create)"
expect "read in the other" "^$group/v2 {\"host\":\"a.example\",\"port\":\"1\"}\$" "$(spec v2 a)"
expect "made in the other" "host: b.example" "$(tab v2 b '{host: b.example}' create -o yaml)"
expect "read as it is stored" "^$group/v1 {\"hostPort\":\"b.example:80\"}\$" "$(spec v1 b)"
expect "a list" '^a +a.example b +b.example $' "$(kubectl get "crontabs.v2.$group" --no-headers 2>&1 | tr '\n' ' ')"
expect "labels are the webhook's, finalizers are not" '^yes,$' \
    "$(kubectl get "crontabs.v2.$group" a -o 'jsonpath={.metadata.labels.converted},{.metadata.finalizers}')"
expect "judged in the client's version" 'spec.host: Too long: may not be more than 20 bytes' "$(tab v2 c '{host: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa}' create)"
expect "what is unknown there" 'unknown field "spec.hostPort"' "$(tab v2 c '{hostPort: "x:1"}' create)"

step "changes, as a watch sees them"
kubectl get "crontabs.v2.$group" --watch-only -o 'jsonpath={.metadata.name} {.spec.host} {.spec.port}{"\n"}' >"$work/watch" 2>&1 &
helpers+=($!)
saw() { grep -qx "$1" "$work/watch"; }
watched() { kubectl annotate "crontabs.v1.$group" a "at=$EPOCHREALTIME" --overwrite && saw 'a a.example 1'; }
until_true 10 "the watch" watched
kubectl patch "crontabs.v2.$group" a --type=merge -p '{"spec":{"port":"2"}}' >/dev/null || fail "patch"
until_true 5 "a patch in the other version" saw 'a a.example 2'
kubectl patch "crontabs.v1.$group" a --type=merge -p '{"spec":{"hostPort":"z.example:3"}}' >/dev/null || fail "patch"
until_true 5 "a patch in the stored one" saw 'a z.example 3'
expect "an apply" 'serverside-applied' "$(tab v2 a '{host: y.example, port: "4"}' apply --server-side --force-conflicts)"
expect "is stored" '"hostPort":"y.example:4"' "$(spec v1 a)"
expect "kubectl apply" 'configured|created' "$(tab v2 b '{host: w.example, port: "5"}' apply)"
expect "is stored" '"hostPort":"w.example:5"' "$(spec v1 b)"

step "errors"
expect "the webhook's own" "conversion webhook for $group/v2, Kind=CronTab failed: never is no time" "$(tab v2 c '{cron: never}' create)"
expect "another name" "conversion webhook for $group/v2, Kind=CronTab returned invalid converted object at index 0: must have the same name: c != other" \
    "$(tab v2 c '{rename: true}' create)"
kill "$server"
wait "$server" 2>/dev/null
expect "nobody answers" "conversion webhook for $group/v1, Kind=CronTab failed: .*https://.*/convert" "$(spec v2 a)"
expect "the stored version needs nobody" '"hostPort":"y.example:4"' "$(spec v1 a)"
kubectl annotate "crontabs.v1.$group" a at=last --overwrite >/dev/null || fail "annotate"
expect "a list that would be old" "conversion webhook for $group/v1, Kind=CronTab failed" "$(kubectl get "crontabs.v2.$group" 2>&1)"
serve_https convert "$port"
listed() { kubectl get "crontabs.v2.$group" a; }
until_true 10 "it is back" listed
kubectl delete "crontabs.v2.$group" a b >/dev/null || fail "delete"
kubectl delete crd "$crd" >/dev/null || fail "delete the definition"
echo "ok"
