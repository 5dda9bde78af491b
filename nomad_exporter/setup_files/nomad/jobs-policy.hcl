# What the exporter may read with its optional second token, --nomad.jobs-token-file:
# nomad acl policy apply nomad-exporter-jobs jobs-policy.hcl
# read-job reveals the specification of every job, including env and templates. Only servers receive this token.
namespace "*" {
  capabilities = ["list-jobs", "read-job"]
}
