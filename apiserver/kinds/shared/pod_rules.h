/* The validation rules that the rows of a pod spec refer to, one function each, in rules_*.c. Private to kinds/. A
 * rule that also applies to a missing value (FIELD_JUDGED) accepts NULL. */
#ifndef APISERVER_KINDS_SHARED_POD_RULES_H
#define APISERVER_KINDS_SHARED_POD_RULES_H

#include "apiserver/fields/kind.h"
#include "common/base.h"
#include "common/map.h"

/* rules_env.c: the environment and the downward API. */
void check_config_key(struct check *c, const struct json *v);
void check_env_field(struct check *c, const struct json *v);
void check_env_resource(struct check *c, const struct json *v);
void check_env_from(struct check *c, const struct json *v);
void check_env_files(struct check *c, const struct json *container, const struct map *volumes);
void check_file_field(struct check *c, const struct json *v);
void check_file_resource(struct check *c, const struct json *v);
void check_reference_name(struct check *c, const struct json *v);

/* rules_ports.c: ports, probes, names and addresses. */
void check_container_port(struct check *c, const struct json *v);
void check_port_or_name(struct check *c, const struct json *v);
void check_http_header(struct check *c, const struct json *v);
void check_readiness(struct check *c, const struct json *v);
void check_sleep(struct check *c, const struct json *v);
void check_search_domain(struct check *c, const struct json *v);
void check_dns_option(struct check *c, const struct json *v);
void check_pod_dns(struct check *c, const struct json *spec);
void check_pod_ports(struct check *c, const struct json *spec);

/* rules_security.c: users, groups, privileges, sysctls. */
extern const struct type type_seccomp_profile, type_security_context;
void check_id(struct check *c, const struct json *v);
void check_seccomp(struct check *c, const struct json *v);
void check_app_armor(struct check *c, const struct json *v);
void check_rights(struct check *c, const struct json *v);
void check_sysctls(struct check *c, const struct json *v);

/* rules_placement.c: tolerations, affinity, spreading. */
void check_affinity_term(struct check *c, const struct json *v);
void check_node_fields(struct check *c, const struct json *v);
void check_node_selector_values(struct check *c, const struct json *v);
void merge_label_keys(struct json_doc *d, struct json *pod); /* adds matchLabelKeys to their selectors */
void check_skew(struct check *c, const struct json *v);
void check_spread(struct check *c, const struct json *v);
void check_spreads(struct check *c, const struct json *v);

/* rules_pod_resources.c: spec.resources. */
void check_pod_resources(struct check *c, const struct json *spec);

/* rules_pod_claims.c: references to ResourceClaims. */
extern const struct type type_pod_resource_claim;
void check_pod_claim(struct check *c, const struct json *v);
void check_container_claims(struct check *c, const struct json *spec);
void check_claim_statuses(struct check *c, const struct json *pod);

/* rules_restart.c: restart policies and rules of containers. */
void check_restart_rule(struct check *c, const struct json *v);
void check_container_restart(struct check *c, const struct json *container);
bool exit_causes_restart(const struct json *spec, const struct json *container, int64_t exit_code);
bool has_restart_all_rule(const struct json *spec);

/* rules_pod_update.c */
void check_pod_update(struct check *c, const struct json *object, const struct json *old);

/* rules_pod_annotations.c */
void check_pod_annotations(struct check *c, const struct json *pod);
void check_profiles_agree(struct check *c, const struct json *pod);    /* with their deprecated annotations */
void copy_app_armor_annotations(struct json_doc *d, struct json *pod); /* into the containers' fields */
/* Refuses changes of the annotations that are fixed at a pod's creation. Every write that can change annotations calls it. */
void check_pod_annotation_changes(struct check *c, const struct json *pod, const struct json *old);
void check_template_annotations(struct check *c, const struct json *template);

/* rules_pod_os.c */
void check_pod_os(struct check *c, const struct json *spec);

/* rules_windows.c */
void check_windows_options(struct check *c, const struct json *v);
void check_host_processes(struct check *c, const struct json *spec);

/* rules_volumes.c */
void check_absolute_path(struct check *c, const struct json *v);
void check_disk_partition(struct check *c, const struct json *v);
void check_file_path(struct check *c, const struct json *v);
void check_no_way_up(struct check *c, const struct json *v);
void check_downward_file(struct check *c, const struct json *v);
void check_volume_mount(struct check *c, const struct json *v);
void check_recursive_mounts(struct check *c, const struct json *container);
void check_device_path(struct check *c, const struct json *v);
void check_fc(struct check *c, const struct json *v);
void check_projection(struct check *c, const struct json *v);
void check_token_seconds(struct check *c, const struct json *v);
void check_lun(struct check *c, const struct json *v);

/* rules_volume_sources.c */
void check_iscsi(struct check *c, const struct json *v);
void check_flocker(struct check *c, const struct json *v);
void check_quobyte(struct check *c, const struct json *v);
void check_flex_options(struct check *c, const struct json *v);
void check_cinder(struct check *c, const struct json *v);
void check_azure_disk(struct check *c, const struct json *v);
void check_scale_io(struct check *c, const struct json *v);
void check_storage_os(struct check *c, const struct json *v);
void check_inline_csi(struct check *c, const struct json *v);
void check_size_limit(struct check *c, const struct json *v);
void check_projected_paths(struct check *c, const struct json *v);
void check_template_metadata(struct check *c, const struct json *v);
void check_pod_volumes(struct check *c, const struct json *pod); /* what depends on the pod's name and account */

/* rules_pod_status.c */
void check_pod_status(struct check *c, const struct json *pod, const struct json *old);

/* A reference to an object in the same namespace, for inlining. Its name is required, or must also be a valid name. */
extern const struct type type_needed_reference, type_needed_object_reference, type_judged_reference;

#endif
