#!/usr/bin/env bash
# An aggregated API server by kubectl: an HTTPS server of the story's own behind a Service, which believes only whom the ConfigMap
# extension-apiserver-authentication names. It is found, used, ended, missed where it has to be, and comes back.
own_mounts=1
. tests/e2e/lib/lib.sh
needs namespaces # the API refuses endpoints on loopback
cp /etc/hosts "$work/hosts" && mount --bind "$work/hosts" /etc/hosts || fail "a private /etc/hosts"
export RESOLV_MULTI=on # all addresses of a name in that file, whatever /etc/host.conf says
step "up"
out=$(keelson up --masters 1 --nodes 0 2>&1) || fail "keelson up: $out"
host=$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1).254
until_true 20 "the default account" kubectl get serviceaccount default

step "its server"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=notes -addext "subjectAltName=DNS:notes.default.svc" \
    -keyout "$work/notes.key" -out "$work/notes.crt" 2>/dev/null || fail "certificate"
trusted() { kubectl get configmap -n kube-system extension-apiserver-authentication -o "jsonpath={.data['requestheader-$1']}"; }
trusted client-ca-file >"$work/front.crt"
expect "whose word counts" 'BEGIN CERTIFICATE' "$(cat "$work/front.crt")"
expect "in which header" '^\["X-Remote-User"\]$' "$(trusted username-headers)"
cat >"$work/notes.py" <<'PYTHON'
import http.client, json, sys
from https_server import Handler, serve

http.client._MAXHEADERS = 2000
GROUP, VERSION = "aggregation.example.com", "v1"
ROOT = "/apis/%s/%s" % (GROUP, VERSION)
META = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"
notes = {}

class Notes(Handler):
    protocol_version = "HTTP/1.1"

    def answer(self, code, kind, /, **members):
        version = "v1" if kind in ("Status", "APIResourceList") else GROUP + "/" + VERSION
        self.answer_json(code, {"kind": kind, "apiVersion": version, **members})

    def do_GET(self):
        path = self.path.split("?")[0]
        if path == ROOT:
            note = {"name": "notes", "singularName": "note", "namespaced": True, "kind": "Note", "shortNames": ["nt"],
                    "verbs": ["create", "delete", "get", "list"]}
            self.answer(200, "APIResourceList", groupVersion=GROUP + "/" + VERSION, resources=[note])
        elif path == "/openapi/v3":
            self.answer(200, "Index", paths={ROOT[1:]: {"serverRelativeURL": "/openapi/v3" + ROOT + "?hash=1"}})
        elif path == "/openapi/v3" + ROOT:
            note = {"type": "object", "description": "A note that somebody left.",
                    "x-kubernetes-group-version-kind": [{"group": GROUP, "version": VERSION, "kind": "Note"}]}
            where = {"get": {"x-kubernetes-action": "get", "x-kubernetes-group-version-kind": {"group": GROUP, "version": VERSION, "kind": "Note"}}}
            self.answer(200, "Document", openapi="3.0.0", info={"title": "notes", "version": "1"},
                        paths={ROOT + "/namespaces/{namespace}/notes/{name}": where}, components={"schemas": {"Note": note}})
        elif path == "/openapi/v2":
            kinds = [{"group": GROUP, "version": VERSION, "kind": "Note"}]
            note = {"type": "object", "description": "A note that somebody left.", "x-kubernetes-group-version-kind": kinds,
                    "properties": {"metadata": {"$ref": "#/definitions/" + META}, "size": {"type": "integer", "maximum": 9}}}
            where = {"get": {"responses": {"200": {"description": "OK", "schema": {"$ref": "#/definitions/Note"}}},
                             "parameters": [{"$ref": "#/parameters/pretty"}], "x-kubernetes-group-version-kind": kinds[0]}}
            self.answer_json(200, {"swagger": "2.0", "info": {"title": "notes", "version": "1"},
                                   "paths": {ROOT + "/namespaces/{namespace}/notes/{name}": where, "/api/v1/nodes": where},
                                   "parameters": {"pretty": {"name": "pretty", "in": "query", "type": "string"}},
                                   "definitions": {"Note": note, META: {"type": "object", "description": "Not ours."}, "Unused": note}})
        elif path.endswith("/notes"):
            here = [n for n in notes.values() if "/namespaces/" not in path or path.split("/")[-2] == n["metadata"]["namespace"]]
            self.answer(200, "NoteList", metadata={}, items=[{"kind": "Note", "apiVersion": GROUP + "/" + VERSION, **n} for n in here])
        elif path.rsplit("/", 1)[1] in notes:
            self.answer(200, "Note", **notes[path.rsplit("/", 1)[1]])
        else:
            self.answer(404, "Status", status="Failure", reason="NotFound", code=404, message="no such note")

    def do_POST(self):
        note = {"metadata": json.loads(self.rfile.read(int(self.headers["Content-Length"])))["metadata"]}
        note["metadata"]["annotations"] = {"user": ",".join(self.headers.get_all("X-Remote-User", [])),
                                           "groups": ",".join(self.headers.get_all("X-Remote-Group", [])),
                                           "host": self.headers["Host"],
                                           "credentials": self.headers.get("Authorization", "none")}
        note["metadata"]["namespace"] = self.path.split("/")[5]
        notes[note["metadata"]["name"]] = note
        self.answer(201, "Note", **note)

    def do_DELETE(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        name = self.path.split("?")[0].rsplit("/", 1)[1]
        if name == "notes":
            self.answer(405, "Status", status="Failure", reason="MethodNotAllowed", message="no deletecollection")
        else:
            self.answer(200, "Note", **notes.pop(name))

serve(Notes, clients=sys.argv[0].replace("notes.py", "front.crt"))
PYTHON
serve_https notes 0

# Other tests change these documents on a shared cluster.
api() { # path, further arguments of curl
    curl -sS -m 20 --cacert "$CLUSTER_DIR/pki/ca.crt" --cert "$CLUSTER_DIR/pki/admin.crt" \
        --key "$CLUSTER_DIR/pki/admin.key" "${@:2}" "$(sed -n 's/^ *server: //p' "$KUBECONFIG")$1"
}
groups() { api /apis -H 'Accept: application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList' "$@"; }
unless_tag() { groups -H "If-None-Match: $tag" -o /dev/null -w '%{http_code}'; }

step "the documents without it"
tag=$(groups -D - -o /dev/null | tr -d '\r' | sed -n 's/^etag: //Ip')
expect "the tag of /apis" '^"[0-9A-F]{16}"$' "$tag"
expect "the same is not sent again" '^304$' "$(unless_tag)"
for path in /apis /openapi/v2; do
    expect "$path over HTTP/2" '^2 200$' "$(api "$path" --http2 -o "$work/two" -w '%{http_version} %{http_code}')"
    api "$path" --http1.1 | cmp - "$work/two" || fail "$path differs over HTTP/1.1"
done

step "an APIService"
name=v1.aggregation.example.com
service() { # caBundle, [port]
    kubectl apply -f - 2>&1 <<YAML
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: $name}
spec:
  group: aggregation.example.com
  version: v1
  groupPriorityMinimum: 1000
  versionPriority: 10
  service: {name: notes, namespace: default, port: ${2:-443}}
  caBundle: $(base64 -w0 "$1")
YAML
}
reason() { [ "$(kubectl get apiservice $name -o 'jsonpath={.status.conditions[?(@.type=="Available")].reason}')" = "$1" ]; }
out=$(service "$work/front.crt")
refuse "warnings of what works" Warning "$out"
until_true 5 "no Service" reason ServiceNotFound
expect "a request" 'the server is currently unable to handle the request' "$(kubectl get --raw /apis/aggregation.example.com/v1/notes 2>&1)"
kubectl apply -f - >/dev/null <<YAML || fail "service"
apiVersion: v1
kind: Service
metadata: {name: notes}
spec: {ports: [{name: https, port: 443, targetPort: $port}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: notes, labels: {kubernetes.io/service-name: notes}}
addressType: IPv4
ports: [{name: https, port: $port}]
endpoints: [{addresses: ["$host"], conditions: {ready: true}}]
YAML
until_true 10 "a certificate of somebody else" reason FailedDiscoveryCheck
service "$work/notes.crt" >/dev/null
kubectl wait --for=condition=Available --timeout=10s "apiservice/$name" >/dev/null || fail "not available: $(kubectl get apiservice $name -o yaml)"

step "its objects"
note() { printf '{"apiVersion":"aggregation.example.com/v1","kind":"Note","metadata":{"name":"%s"}}' "$1" | kubectl create --validate=false -f - "${@:2}" 2>&1; }
expect "in discovery" '^notes +nt +aggregation.example.com/v1 +true +Note$' "$(kubectl api-resources --api-group=aggregation.example.com 2>&1)"
expect "the former tag of /apis" '^200$' "$(unless_tag)"
expect "made" 'note.aggregation.example.com/one created' "$(note one)"
expect "who made it" 'user: kubernetes-admin$' "$(kubectl get nt one -o yaml 2>&1)"
expect "of which groups" 'groups: system:masters,system:authenticated$' "$(kubectl get notes one -o yaml 2>&1)"
expect "without credentials" 'credentials: none$' "$(kubectl get notes one -o yaml 2>&1)"
expect "another user" 'user: jane$' "$(note two --as=jane --as-group=system:masters -o yaml)"
expect "a user with many groups" "^system:masters,$(seq -s, -f 'g%g' 1000),system:authenticated$" \
    "$(note many --as=jane --as-group={system:masters,g{1..1000}} -o 'jsonpath={.metadata.annotations.groups}')"
kubectl delete note many >/dev/null || fail "delete that user's note"
expect "one who may not" 'notes.aggregation.example.com is forbidden: User "joe" cannot list' "$(kubectl get notes --as=joe 2>&1)"
explained() { kubectl explain notes 2>&1 | grep -q 'A note that somebody left'; }
until_true 5 "its schema" explained

step "a namespace takes its objects along, although they have no watch"
kubectl create namespace leaving >/dev/null || fail "namespace"
for one in three four; do expect "made" ' created$' "$(note $one -n leaving)"; done
kubectl delete namespace leaving --timeout=60s >/dev/null || fail "delete"
expect "only the other namespace's are left" '^one two$' "$(kubectl get notes -A -o 'jsonpath={.items[*].metadata.name}' 2>&1)"

step "in OpenAPI 2"
second() { kubectl get --raw /openapi/v2 | jq -c "$1"; }
merged() { [ "$(second '.definitions.Note.description')" = '"A note that somebody left."' ]; }
until_true 5 "its types" merged
meta=io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta
expect "a type of both that says something else" "\"#/definitions/${meta}_v2\"" "$(second '.definitions.Note.properties.metadata')"
expect "ours, theirs, and what nothing refers to" '^\["object",true,"Not ours.",null\]$' "$(second ".definitions | [.\"$meta\".type, (.\"$meta\".properties | has(\"name\")), .\"${meta}_v2\".description, .Unused]")"
expect "its paths" '^\[\{"\$ref":"#/parameters/pretty"\}\]$' "$(second '.paths["/apis/aggregation.example.com/v1/namespaces/{namespace}/notes/{name}"].get.parameters')"
expect "its parameters" '"name":"pretty"' "$(second .parameters.pretty)"
refuse "paths that are not its own" Note "$(second '.paths["/api/v1/nodes"]')"

step "it is away"
kill "$server"
wait "$server" 2>/dev/null
expect "a request" 'error trying to reach service|currently unable to handle' "$(kubectl get --raw /apis/aggregation.example.com/v1/notes 2>&1)"
until_true 45 "its condition" reason FailedDiscoveryCheck
expect "other resources" '^configmaps ' "$(kubectl api-resources 2>/dev/null)"
kubectl create namespace held >/dev/null && kubectl create configmap -n held c >/dev/null || fail "namespace"
out=$(kubectl delete namespace held --wait=false 2>&1)
expect "why it will not go" "Warning: API group aggregation.example.com/v1 is unreachable: .* Service default/notes responds or APIService $name is deleted" "$out"
held() { kubectl get namespace held -o yaml | grep -A9 -B9 'type: NamespaceDeletionDiscoveryFailure' | grep -q 'reason: DiscoveryFailed'; }
until_true 15 "a namespace waits for it" held
emptied() { [ -z "$(kubectl get configmap -n held c --ignore-not-found -o name)" ]; }
until_true 10 "and loses what is known" emptied
expect "the same later" "\"apiService\": \"$name\"" "$(kubectl get --raw /keelson.io/v1/blockers/api/v1/namespaces/held)"

step "it is back"
serve_https notes "$port"
until_true 10 "its condition" reason Passed
gone() { [ -z "$(kubectl get namespace held --ignore-not-found -o name)" ]; }
until_true 30 "the namespace goes" gone

step "its Service is an ExternalName"
far=$(printf 'long%.0s' {1..15}).notes.example # longer than any IP address
master=$(api_address 1)                        # the resolver prefers it, but its port is closed
# The other name looks like the prefix of a socket's path.
printf '%s\n' "127.0.0.1 $far" "${master%:*} $far" "$host $far" "127.0.0.1 unix" >>"$work/hosts"
external() { kubectl patch service notes -p "{\"spec\":{\"type\":\"ExternalName\",\"externalName\":\"$1\",\"ports\":null}}" >/dev/null || fail "patch"; }
message() { kubectl get apiservice $name -o 'jsonpath={.status.conditions[?(@.type=="Available")].message}'; }
kubectl delete endpointslice notes >/dev/null || fail "delete"
until_true 10 "no endpoints" reason EndpointsNotFound
service "$work/notes.crt" "$port" >/dev/null
external unix
until_output 20 "a name of the API server's own host" "unix:$port: address not allowed: 127.0.0.1$" message
external "$far"
until_true 20 "a certificate for the Service's name is enough" reason Passed
expect "a request" "host: $far:$port$" "$(note three -o yaml)"
expect "no proxy for its Service" 'no endpoints available' "$(kubectl get --raw /api/v1/namespaces/default/services/https:notes:/proxy/ 2>&1)"
external unix
until_output 10 "a request before the next probe" 'address not allowed|^service unavailable$' api /apis/aggregation.example.com/v1/notes

step "it is deleted"
kubectl delete apiservice $name >/dev/null || fail "delete"
left() { ! kubectl get --raw /apis/aggregation.example.com >/dev/null 2>&1; }
until_true 5 "nothing is left of it" left
until_output 5 "nor in OpenAPI 2" '^null$' second .definitions.Note
echo "ok"
