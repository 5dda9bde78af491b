# What the exporter may read with its jobs token, --nomad.jobs-token-file:
# nomad acl policy apply nomad-exporter-jobs jobs-policy.hcl
# Both capabilities reveal the specification of every job, including env and templates.
# Only servers receive this token, unless you set --poll.nomad-checks.
namespace "*" {
  capabilities = ["list-jobs", "read-job"]
}

# With these reads, nomad-exporter check finds a dead client that a new leader still lists as ready.
agent    { policy = "read" }
node     { policy = "read" }
operator { policy = "read" }
