#!/usr/bin/env bash
# Two pods do mutual TLS with pod certificates and a trust bundle, across a restart of the agent and a renewal. The
# signer is `openssl ca`. No renewal can be due within five minutes, so libfaketime moves the agent's wall clock.
# Needs root.
. tests/e2e/lib/lib.sh
needs containers
faketime=$(compgen -G '/usr/lib/*/faketime/libfaketimeMT.so.1') || fail "libfaketime is missing: tools/deps.sh long"
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
signer=example.com/test

make_ca() { # name
    openssl req -x509 -newkey ed25519 -nodes -subj "/CN=$1" -keyout "$work/$1.key" -out "$work/$1.crt" 2>/dev/null ||
        fail "the CA $1"
}
publish() { # name, label, CAs…
    local name pem
    pem=$(for name in "${@:3}"; do echo "text between blocks" && cat "$work/$name.crt"; done)
    jq -n --arg name "${signer/\//:}:$1" --arg use "$2" --arg signer $signer --arg pem "$pem" '{
        apiVersion: "certificates.k8s.io/v1", kind: "ClusterTrustBundle", metadata: {$name, labels: {$use}},
        spec: {signerName: $signer, trustBundle: $pem}}' | kubectl create -f - >/dev/null || fail "the bundle $1"
}
requests() { kubectl get podcertificaterequests --field-selector "spec.podName=$1" -o json; } # pod
pending() { requests "$1" | jq -ec '[.items[] | select(.status.conditions == null)][0] // empty'; }
decide() { # request, type of the condition, further status
    jq --arg type "$2" --argjson more "$3" '.status = $more + {conditions: [{$type, status: "True", reason: "Test",
        message: "by the test", lastTransitionTime: (now | todate)}]}' <<<"$1" |
        kubectl replace --subresource=status -f - >/dev/null || fail "the decision $2"
}
sign() { # pod, seconds until its renewal; the certificate's serial number is $serial
    local request from
    until_true 60 "a request for $1" pending "$1"
    request=$(pending "$1") from=$(date +%s) serial=$((${serial:-10} + 1))
    jq -r .spec.stubPKCS10Request <<<"$request" | base64 -d | openssl req -inform DER -out "$work/stub.pem"
    echo "$serial" >"$work/serial"
    openssl ca -batch -config "$work/ca.cnf" -in "$work/stub.pem" -subj "/CN=$1" -out "$work/leaf.pem" \
        -startdate "$(date -ud "@$from" +%Y%m%d%H%M%SZ)" -enddate "$(date -ud "@$((from + 3600))" +%Y%m%d%H%M%SZ)" \
        2>"$work/signer.log" || fail "a certificate for $1"
    decide "$request" Issued "$(jq -n --rawfile certificateChain "$work/leaf.pem" --argjson from "$from" \
        --argjson after "$2" '{$certificateChain, notBefore: ($from | todate), notAfter: ($from + 3600 | todate),
        beginRefreshAt: ($from + $after | todate)}')"
}
peer() { # name, type of its key, argument of peer.py
    kubectl create -f - >/dev/null <<END || fail "the pod $1"
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  nodeName: node-1
  terminationGracePeriodSeconds: 0
  containers:
  - name: main
    image: keelson/demo:1
    command: [chroot, /host, /usr/bin/python3, -B, /test/peer.py, "$3"]
    volumeMounts:
    - {name: usr, mountPath: /host/usr, readOnly: true}
    - {name: lib, mountPath: /host/lib, readOnly: true}
    - {name: lib64, mountPath: /host/lib64, readOnly: true}
    - {name: work, mountPath: /host/test}
    - {name: tls, mountPath: /host/tls}
  volumes:
  - {name: usr, hostPath: {path: /usr}}
  - {name: lib, hostPath: {path: /usr/lib}}
  - {name: lib64, hostPath: {path: $([ -d /usr/lib64 ] && echo /usr/lib64 || echo /usr/lib)}}
  - {name: work, hostPath: {path: $work}}
  - name: tls
    projected:
      sources:
      - podCertificate: {signerName: $signer, keyType: $2, maxExpirationSeconds: 3600, userAnnotations: {a.b/c: d},
          credentialBundlePath: bundle.pem, keyPath: key.pem, certificateChainPath: chain.pem}
      - clusterTrustBundle: {signerName: $signer, labelSelector: {matchLabels: {use: live}}, path: ca.pem}
      - clusterTrustBundle: {signerName: kubernetes.io/kube-apiserver-serving, labelSelector: {}, path: api.pem}
      - clusterTrustBundle: {name: absent, optional: true, path: absent.pem}
END
}
file_of() { kubectl exec "$1" -- cat "/host/tls/$2"; } # pod, file
events_of() { kubectl get events --field-selector "involvedObject.name=$1"; }
pod_field() { kubectl get pod "$1" -o "jsonpath={$2}"; }
last_handshake() { tail -n 1 "$work/handshakes"; }
count_certificates() { file_of "$1" "$2" | grep -c 'BEGIN CERTIFICATE'; }
refresh() { kubectl annotate pod server client --overwrite "refresh=$RANDOM" >/dev/null || fail "annotate"; }

cat >"$work/ca.cnf" <<END
[ca]
default_ca = test
[test]
certificate = $work/first.crt
private_key = $work/first.key
database = $work/index
serial = $work/serial
new_certs_dir = $work
default_md = default
unique_subject = no
policy = any
[any]
commonName = supplied
END
# Both sides read their files for each connection. The client notes both serial numbers, or the error.
cat >"$work/peer.py" <<'END'
import socket, ssl, sys, time

def context(protocol):
    c = ssl.SSLContext(protocol)
    c.check_hostname = False
    c.verify_mode = ssl.CERT_REQUIRED
    c.load_verify_locations("/tls/ca.pem")
    with open("/tls/bundle.pem") as bundle, open(f"/test/own-{protocol}.pem", "w") as copy:
        copy.write(bundle.read())  # OpenSSL would open the file twice, and could see two versions
    c.load_cert_chain(copy.name)
    return c

if sys.argv[1] == "serve":
    listener = socket.create_server(("", 8443))
    open("/test/listens", "w").close()
    while True:
        with context(ssl.PROTOCOL_TLS_SERVER).wrap_socket(listener.accept()[0], server_side=True) as s:
            s.send(s.getpeercert()["serialNumber"].encode())
while True:
    try:
        with context(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(socket.create_connection((sys.argv[1], 8443))) as s:
            line = f"server {s.getpeercert()['serialNumber']} client {s.recv(64).decode()}"
    except OSError as error:
        line = f"error {error}"
    with open("/test/handshakes", "a") as out:
        print(line, file=out)
    time.sleep(0.3)
END
touch "$work/index"

step "a pod waits for its certificate, and then for its bundle"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
until_true 20 "the default account" kubectl get serviceaccount default
for ca in first second retired; do make_ca $ca; done
publish retired dead retired
peer server RSA3072 serve
until_output 30 "no certificate" 'FailedMount.*"tls" : credential bundle is not issued yet' events_of server
until_true 60 "its request" pending server
expect "the request" '^\["node-1",3600,\{"a.b/c":"d"\},"Pod"\]$' "$(pending server | jq -c '[(.spec |
    .nodeName, .maxExpirationSeconds, .unverifiedUserAnnotations), .metadata.ownerReferences[0].kind]')"
sign server 600
until_output 30 "no bundle" 'FailedMount.*matched zero ClusterTrustBundles' events_of server
expect "it has not started" '^Pending$' "$(pod_field server .status.phase)"
publish one live first

step "mutual TLS"
until_true 30 "the server" test -e "$work/listens"
peer client ED25519 "$(pod_field server .status.podIP)"
sign client 3000
until_output 30 "the handshake" '^server 11 client 12$' last_handshake
[ "$(file_of client bundle.pem)" = "$(file_of client key.pem && file_of client chain.pem)" ] || fail "the three files"
[ "$(file_of client chain.pem)" = "$(openssl x509 -in "$work/leaf.pem")" ] || fail "the chain is not plain PEM"
[ "$(file_of client ca.pem)" = "$(cat "$work/first.crt")" ] || fail "the bundle is not the selected one"
expect "an optional bundle is empty" '^$' "$(file_of client absent.pem || echo missing)"
[ "$(file_of client api.pem)" = "$(kubectl get configmap kube-root-ca.crt -o 'jsonpath={.data.ca\.crt}')" ] ||
    fail "the API servers' bundle"

step "a denied request, and a deleted one"
peer stranger ECDSAP384 serve
until_true 30 "its request" pending stranger
kubectl delete podcertificaterequests --field-selector spec.podName=stranger >/dev/null || fail "delete"
until_true 30 "its next request" pending stranger
decide "$(pending stranger)" Denied '{}'
until_output 30 "the Event" 'Warning +Denied .*was denied, reason="Test", message="by the test"' events_of stranger
kubectl delete pod stranger >/dev/null || fail "delete"

step "the next agent continues with the same keys, and follows the bundles"
key=$(file_of server key.pem)
echo +0 >"$work/clock"
LD_PRELOAD=$faketime FAKETIME_TIMESTAMP_FILE=$work/clock FAKETIME_NO_CACHE=1 FAKETIME_DISABLE_SHM=1 \
    FAKETIME_DONT_FAKE_MONOTONIC=1 kill_agent
publish two live first second
until_output 60 "both CAs, each once" '^2$' count_certificates server ca.pem
[ "$(file_of server key.pem)" = "$key" ] || fail "the key has changed"
expect "no further request" '^1$' "$(requests server | jq '.items | length')"

step "an overdue renewal keeps the files"
echo +26m >"$work/clock"
refresh
until_output 60 "the Event" 'Warning +CertificateOverdueForRefresh' events_of server
expect "the old certificates" '^server 11 client 12$' "$(last_handshake)"
sign server 3000
until_output 30 "the renewed certificate" '^server 13 client 12$' last_handshake
[ "$(file_of server key.pem)" != "$key" ] || fail "the renewal has kept the key"
expect "the client is not due" '^1$' "$(requests client | jq '.items | length')"

step "a failed renewal keeps them too"
echo +61m >"$work/clock"
refresh
until_true 60 "the client's request" pending client
decide "$(pending client)" Failed '{}'
until_output 30 "the failure" 'Warning +Failed .*failed, reason="Test"' events_of client
until_output 30 "the expiry" 'Warning +CertificateExpired' events_of client
expect "the last certificates" '^server 13 client 12$' "$(last_handshake)"

step "no handshake has failed, and no key is on the disk"
refuse_output "handshakes" error cat "$work/handshakes"
expect "no restart" '^0$' "$(pod_field server '.status.containerStatuses[0].restartCount')"
for pod in server client; do
    line=$(file_of $pod key.pem | sed -n 2p)
    [ ${#line} = 64 ] || fail "the key of $pod"
    found=$(find "$CLUSTER_DIR" -xdev -type f -exec grep -lsF -- "$line" {} +)
    [ -z "$found" ] || fail "the key of $pod is in $found"
done
echo "pod_certificates: all of it holds"
