# OpenTofu's Kubernetes provider creates, changes and destroys typed resources and manifests, also without any one
# master. After each apply its plan is empty, so it would write nothing more.
# needs: tofu terraform-provider-kubernetes
mkdir -p "$work/tofu/plugins" && ln -s "$addons/terraform-provider-kubernetes" "$work/tofu/plugins" || fail "the plugin"
# With this override, OpenTofu needs no `init` and downloads nothing.
cat >"$work/tofu/settings" <<HCL
provider_installation {
  dev_overrides { "hashicorp/kubernetes" = "$work/tofu/plugins" }
}
HCL
tofu() {
    TF_CLI_CONFIG_FILE=$work/tofu/settings nsenter --net="/run/netns/$name-$at" \
        timeout "$((300 * patience))" "$addons/tofu" -chdir="$work/tofu" "$1" -no-color -input=false "${@:2}" 2>&1
}
converge() { # edition
    local out
    out=$(tofu apply -auto-approve -var "edition=$1") || fail "tofu apply: $out"
    out=$(tofu plan -detailed-exitcode -var "edition=$1") || fail "the plan after an apply is not empty: $out"
    echo "  edition $1 is applied"
}

cat >"$work/tofu/first.tf" <<HCL
variable "edition" { type = string }
locals { namespace = "$ns" }
provider "kubernetes" { config_path = "$KUBECONFIG" }

resource "kubernetes_manifest" "crd" {
  manifest = yamldecode(<<-YAML
    apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata: {name: racks.example.com}
    spec:
      group: example.com
      scope: Namespaced
      names: {kind: Rack, plural: racks}
      versions:
        - name: v1
          served: true
          storage: true
          schema:
            openAPIV3Schema:
              type: object
              properties:
                spec:
                  type: object
                  properties:
                    wood: {type: string, enum: [oak, pine], default: pine}
                    edition: {type: string}
    YAML
  )
  wait {
    condition {
      type   = "Established"
      status = "True"
    }
  }
}
HCL
converge none

# The provider needs a custom resource's CRD for its plan.
cat >"$work/tofu/second.tf" <<'HCL'
resource "kubernetes_manifest" "rack" {
  depends_on = [kubernetes_manifest.crd]
  manifest = {
    apiVersion = "example.com/v1"
    kind       = "Rack"
    metadata   = { name = "first", namespace = local.namespace }
    spec       = { edition = var.edition }
  }
}
resource "kubernetes_manifest" "claim" {
  manifest = {
    apiVersion = "v1"
    kind       = "PersistentVolumeClaim"
    metadata   = { name = "data", namespace = local.namespace }
    spec       = { accessModes = ["ReadWriteOnce"], resources = { requests = { storage = "1Gi" } } }
  }
}
resource "kubernetes_service_v1" "shop" {
  metadata {
    name      = "shop"
    namespace = local.namespace
  }
  spec {
    selector = { app = "shop" }
    port {
      port        = 80
      target_port = 8080
    }
  }
}
resource "kubernetes_deployment_v1" "shop" {
  metadata {
    name      = "shop"
    namespace = local.namespace
  }
  spec {
    selector { match_labels = { app = "shop" } }
    template {
      metadata { labels = { app = "shop" } }
      spec {
        termination_grace_period_seconds = 1
        container {
          name  = "main"
          image = "keelson/demo:1"
          env {
            name  = "EDITION"
            value = var.edition
          }
          resources {
            requests = { cpu = "0.01" }
            limits   = { cpu = "1.125", memory = "1073741824" }
          }
          volume_mount {
            name       = "data"
            mount_path = "/data"
          }
        }
        volume {
          name = "data"
          persistent_volume_claim { claim_name = kubernetes_manifest.claim.manifest.metadata.name }
        }
      }
    }
  }
}
HCL
deploy() { # edition
    converge "$1"
    expect "the custom resource" "^$1 pine$" "$(kubectl get rack first -o 'jsonpath={.spec.edition} {.spec.wood}')"
    until_output 30 "the pod has that edition" "^$1$" kubectl exec deployment/shop -- sh -c 'echo "$EDITION"'
}
deploy first
stops_writing
without_each_master deploy

out=$(tofu destroy -auto-approve -var edition=none) || fail "tofu destroy: $out"
is_gone crd/racks.example.com && is_gone deployments,services,pvc || fail "tofu destroy has left objects"
until_true 60 "the volume is deleted" is_gone pv
