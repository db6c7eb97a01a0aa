# What the stories of tests/cases/decisions share: which server is asked, and how it is asked much at once. Sourced after lib.sh.
# SERVER=URL with CA, CERT and KEY asks another apiserver than one of ours, such as Kubernetes' own.
cases=$PWD/tests/cases/decisions
its_server() { # ours, which keelson up has started
    here='^no, here '
    SERVER=$(kubectl config view --minify -o 'jsonpath={.clusters[0].cluster.server}')
    ca=$CLUSTER_DIR/pki/ca.crt cert=$CLUSTER_DIR/pki/admin.crt key=$CLUSTER_DIR/pki/admin.key
}
another_server() { # namespace
    here='^$'
    ns=$1 ca=$CA cert=$CERT key=$KEY
    kubectl config set-cluster c --server "$SERVER" --certificate-authority "$ca" --embed-certs >/dev/null
    kubectl config set-credentials u --client-certificate "$cert" --client-key "$key" --embed-certs >/dev/null
    kubectl config set-context c --cluster c --user u --namespace "$ns" >/dev/null && kubectl config use-context c >/dev/null
    kubectl create namespace "$ns" >/dev/null && kubectl create serviceaccount default >/dev/null || fail "namespace $ns"
}
# The requests in $work/questions, an array of {path, method?, headers?, body?}, over one connection; answers are in $work/answers, one after the other.
ask() { # what is written after each answer
    jq -r --arg url "$SERVER" --arg after "$1" --arg ca "$ca" --arg cert "$cert" --arg key "$key" '
        .[] | "next", "silent", "cacert = \($ca | tojson)", "cert = \($cert | tojson)", "key = \($key | tojson)", "url = \($url + .path | tojson)",
            "request = \(.method // "POST")", "write-out = \($after)", (.headers // ["Content-Type: application/json"] | .[] | "header = \(tojson)"),
            if .body == null then empty else "data-binary = \(.body | tojson | tojson)" end' "$work/questions" | tail -n +2 >"$work/curl"
    curl -K "$work/curl" >"$work/answers" || fail "the questions"
}
